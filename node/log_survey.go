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

// logSurvey describes the corrupt and quarantined logs for the status. It reads them in the
// background, because that is slow.
type logSurvey struct {
	store *store.Store
	dir   store.Config  // locates the data directory
	wake  chan struct{} // capacity 1; requests a new survey

	mu      sync.Mutex
	damage  string // corruption in the current log; empty if none is known
	changes int    // incremented each time a survey is requested
	current bool   // logs is up to date with the last change
	logs    []adminapi.LogCopy
}

// setDamage records the corruption in the current log and requests a new survey. An empty string
// clears it. If corruption is already recorded, the first description stays.
func (s *logSurvey) setDamage(why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if why != "" && s.damage != "" {
		return
	}
	s.damage, s.current = why, false
	s.changes++
	sleep.Wake(s.wake)
}

// surveyInterval is the period at which the survey looks for deleted quarantined logs.
const surveyInterval = 5 * time.Second

func (s *logSurvey) run(ctx context.Context) {
	tick := time.NewTicker(surveyInterval)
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
		logs := surveyLogs(ctx, s.dir, names, known)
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

// surveyLogs describes the named logs. It reuses the error-free descriptions in known.
func surveyLogs(ctx context.Context, cfg store.Config, names []string, known []adminapi.LogCopy) (logs []adminapi.LogCopy) {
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

// describe returns the value of Status.Storage.
func (s *logSurvey) describe() *adminapi.Storage {
	p, loss := s.store.Log().Positions(), s.store.Meta().Loss
	s.mu.Lock()
	defer s.mu.Unlock()
	return &adminapi.Storage{End: apiLogEnd(record.LogEnd{Epoch: p.Epoch, Position: p.Append}), LostEnd: apiLogEnd(loss.Possible),
		Corruption: s.damage, Surveyed: s.current, Logs: s.logs}
}

func apiLogEnd(e record.LogEnd) adminapi.LogEnd {
	return adminapi.LogEnd{Epoch: uint64(e.Epoch), Position: uint64(e.Position)}
}
