package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/sleep"
	"baton/store"
	"baton/store/record"
)

// logInspector inspects corrupt and quarantined logs for the node status. The inspection is slow,
// so it runs in the background.
type logInspector struct {
	store *store.Store
	dir   store.Config  // store configuration with the path of the data directory
	wake  chan struct{} // capacity 1; requests a new inspection

	mu      sync.Mutex
	damage  string // corruption in the current log; empty if none is known
	changes int    // number of inspections requested so far
	current bool   // true if the latest requested inspection has finished
	logs    []adminapi.LogCopy
}

// setDamage records corruption in the current log and requests a new inspection. An empty string
// clears the record. An earlier description is not overwritten.
func (s *logInspector) setDamage(why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if why != "" && s.damage != "" {
		return
	}
	s.damage, s.current = why, false
	s.changes++
	sleep.Wake(s.wake)
}

// inspectionInterval is how often the node checks whether quarantined logs were deleted.
const inspectionInterval = 5 * time.Second

func (s *logInspector) run(ctx context.Context) {
	tick := time.NewTicker(inspectionInterval)
	defer tick.Stop()
	for {
		s.mu.Lock()
		damaged, changes, known := s.damage != "", s.changes, s.logs
		if !s.current {
			known = nil
		}
		s.mu.Unlock()
		names, _ := store.QuarantinedLogs(s.dir) // the store itself reports an unreadable directory
		if damaged {
			names = append(names, store.CurrentLog)
		}
		logs := inspectLogs(ctx, s.dir, names, known)
		s.mu.Lock()
		s.logs, s.current = logs, s.changes == changes
		s.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-tick.C:
		}
	}
}

// inspectLogs inspects the named logs. It reuses earlier results that have no error.
func inspectLogs(ctx context.Context, cfg store.Config, names []string, known []adminapi.LogCopy) (logs []adminapi.LogCopy) {
	for _, name := range names {
		if i := slices.IndexFunc(known, func(c adminapi.LogCopy) bool { return c.Name == name && c.Error == "" }); i >= 0 {
			logs = append(logs, known[i])
			continue
		}
		c, err := store.SurveyLog(ctx, cfg, name)
		described := adminapi.LogCopy{Name: name, Usable: apiLogEnd(c.Usable), End: apiLogEnd(c.End)}
		if err != nil {
			described.Error = err.Error()
		}
		logs = append(logs, described)
	}
	return logs
}

// describe summarizes the current and quarantined logs for Status.Storage.
func (s *logInspector) describe() adminapi.Storage {
	p, loss := s.store.Log().Positions(), s.store.Meta().Loss
	indexCorruption := ""
	if err := s.store.Index().Corruption(); err != nil {
		indexCorruption = err.Error()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return adminapi.Storage{End: apiLogEnd(record.LogEnd{Epoch: p.Epoch, Position: p.Append}), LostEnd: apiLogEnd(loss.Possible),
		Corruption: s.damage, IndexCorruption: indexCorruption, Surveyed: s.current, Logs: s.logs}
}

func apiLogEnd(e record.LogEnd) adminapi.LogEnd {
	return adminapi.LogEnd{Epoch: uint64(e.Epoch), Position: uint64(e.Position)}
}
