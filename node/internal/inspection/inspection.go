// Package inspection describes a node's current, corrupt and quarantined logs for the status. Reading
// a log is slow, so it happens in the background.
//
// All methods are safe for concurrent use. Inspector.mu is never held during I/O or a call to another
// package.
package inspection

import (
	"context"
	"slices"
	"sync"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/store"
	"baton/store/record"
)

// Inspector holds the results of the latest inspection.
type Inspector struct {
	store *store.Store
	dir   store.Config  // store configuration with the path of the data directory
	wake  chan struct{} // capacity 1; requests a new inspection

	mu      sync.Mutex
	damage  string // corruption in the current log; empty if none is known
	changes int    // number of inspections requested so far
	current bool   // true if the latest requested inspection has finished
	logs    []adminapi.LogCopy
}

// New returns an Inspector for an open store. `dir` names the store's directory and file system.
func New(s *store.Store, dir store.Config) *Inspector {
	return &Inspector{store: s, dir: dir, wake: make(chan struct{}, 1)}
}

// NoDamage is the argument of [Inspector.SetDamage] for an intact log.
const NoDamage = ""

// SetDamage records corruption in the current log and requests a new inspection. [NoDamage]
// clears the record. An earlier description is not overwritten.
func (s *Inspector) SetDamage(why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if why != NoDamage && s.damage != NoDamage {
		return
	}
	s.damage = why
	s.current = false
	s.changes++
	sleep.Wake(s.wake)
}

// inspectionInterval is how often the node checks whether quarantined logs were deleted.
const inspectionInterval = 5 * time.Second

// RecoveryAfter returns the first forced recovery after an epoch.
type RecoveryAfter func(epoch uint64) (r adminapi.ForcedRecovery, found bool)

// Run inspects the logs after each change, and periodically, until ctx ends.
func (s *Inspector) Run(ctx context.Context, recoveryAfter RecoveryAfter) {
	tick := time.NewTicker(inspectionInterval)
	defer tick.Stop()
	for {
		s.refreshLogs(ctx, recoveryAfter)
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-tick.C:
		}
	}
}

// refreshLogs inspects the quarantined logs and a damaged current log, and stores the results. It reuses
// earlier results unless SetDamage has invalidated them.
func (s *Inspector) refreshLogs(ctx context.Context, recoveryAfter RecoveryAfter) {
	s.mu.Lock()
	damaged := s.damage != ""
	changes := s.changes
	known := s.logs
	if !s.current {
		known = nil
	}
	s.mu.Unlock()

	names, _ := store.QuarantinedLogs(s.dir) // the store itself reports an unreadable directory
	if damaged {
		names = append(names, store.CurrentLog)
	}
	logs := inspectLogs(ctx, s.dir, names, known)
	for i := range logs {
		addDiscarded(ctx, s.dir, &logs[i], recoveryAfter)
	}

	s.mu.Lock()
	s.logs = logs
	s.current = s.changes == changes // false if SetDamage was called during the inspection
	s.mu.Unlock()
}

// inspectLogs inspects the named logs. It reuses earlier results that have no error.
func inspectLogs(ctx context.Context, cfg store.Config, names []string, known []adminapi.LogCopy) (logs []adminapi.LogCopy) {
	for _, name := range names {
		reusable := func(c adminapi.LogCopy) bool { return c.Name == name && c.Error == "" }
		i := slices.IndexFunc(known, reusable)
		if i >= 0 {
			logs = append(logs, known[i])
			continue
		}
		survey, err := store.SurveyLog(ctx, cfg, name)
		described := adminapi.LogCopy{
			Name:         name,
			IntactUpTo:   apiLogEnd(survey.Usable),
			LastKnownEnd: apiLogEnd(survey.End),
			CommitTime:   survey.CommitTime,
		}
		if err != nil {
			described.Error = err.Error()
		}
		logs = append(logs, described)
	}
	return logs
}

// addDiscarded sets log.Discarded if a forced recovery has discarded a part of the log. After a read error, it leaves
// the field for the next inspection.
func addDiscarded(ctx context.Context, cfg store.Config, log *adminapi.LogCopy, recoveryAfter RecoveryAfter) {
	if log.Discarded != nil || log.Error != "" {
		return
	}
	r, found := recoveryAfter(max(log.IntactUpTo.Epoch, log.LastKnownEnd.Epoch))
	if !found || !r.Discards(log.IntactUpTo) {
		return
	}
	kept := record.LogEnd{Epoch: record.Epoch(r.End.Epoch), Position: record.Position(r.End.Position)}
	newer, err := store.SurveyNewer(ctx, cfg, log.Name, kept)
	if err == nil {
		log.Discarded = &adminapi.DiscardedRecords{Messages: newer.Count, AtLeast: newer.Trimmed, First: newer.First, Last: newer.Last}
	}
}

// Describe summarizes the current and quarantined logs for Status.Storage.
func (s *Inspector) Describe() adminapi.Storage {
	p := s.store.Log().Positions()
	loss := s.store.Meta().Loss
	indexCorruption := ""
	if err := s.store.Index().Corruption(); err != nil {
		indexCorruption = err.Error()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return adminapi.Storage{
		End:             apiLogEnd(record.LogEnd{Epoch: p.Epoch, Position: p.Append}),
		LostEnd:         apiLogEnd(loss.Possible),
		Corruption:      s.damage,
		IndexCorruption: indexCorruption,
		Surveyed:        s.current,
		Logs:            s.logs,
	}
}

func apiLogEnd(e record.LogEnd) adminapi.LogEnd {
	return adminapi.LogEnd{Epoch: uint64(e.Epoch), Position: uint64(e.Position)}
}
