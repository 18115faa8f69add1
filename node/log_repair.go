package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"baton/node/admin/adminapi"
	"baton/repl"
	"baton/store"
	"baton/store/record"
	"baton/store/wal"
)

// Identity implements election.Repairer, as do the next four methods.
func (r *role) Identity() (string, record.Loss) {
	m := r.n.store.Meta()
	return m.Incarnation, m.Loss
}

func (r *role) Commit() record.Position { return r.n.knownCommit() }

func (r *role) ClearLoss(then func(ok bool)) {
	log := r.n.store.Log()
	err := log.WaitFlushed(r.ctx, log.Positions().Append)
	if err == nil {
		err = r.n.store.ClearLoss()
	}
	if err != nil && r.ctx.Err() == nil {
		r.n.cfg.Logger.Warn("cannot record that the log is repaired", "err", err)
	}
	then(err == nil)
}

func (r *role) Quarantine(why string, newDisk bool) bool {
	var moved string
	ok := r.replaceLog(func() (err error) {
		moved, err = r.n.store.Quarantine(newDisk)
		return err
	})
	if ok {
		r.n.events.Add(adminapi.KindDamaged, uint64(r.n.sealed()), fmt.Sprintf("log quarantined in %s: %s", moved, why))
	}
	return ok
}

func (r *role) Salvage() bool {
	return r.replaceLog(func() error {
		from, err := r.n.store.Salvage(r.ctx)
		if from.Name != "" {
			r.n.events.Add(adminapi.KindRecovered, uint64(r.n.sealed()), fmt.Sprintf("restored the intact part of %s, up to %v", from.Name, from.Usable))
		}
		return err
	})
}

// replaceLog runs replace while nothing is applied. An error ends the node.
func (r *role) replaceLog(replace func() error) bool {
	n := r.n
	if err := n.applier.replace(0, replace); err != nil {
		if r.ctx.Err() == nil {
			n.fail(err)
		}
		return false
	}
	r.tail = tail{}
	poke(n.replaced)
	n.logs.setDamage("")
	return true
}

// repairable reports whether err is corruption that a peer's copy can repair.
func (n *Node) repairable(err error) bool {
	var c *wal.CorruptionError
	return n.replicas() > 1 && errors.As(err, &c)
}

// damage makes the node give up its role until its log is replaced. A leader
// first lets its followers catch up, so that an intact log can be elected.
func (r *role) damage(err error) {
	l := r.leadership
	if l == nil || r.Self.Donor {
		r.markDamaged(err)
		return
	}
	if !l.draining.CompareAndSwap(false, true) {
		return
	}
	log := r.n.store.Log()
	r.n.wg.Go(func() {
		l.drain()
		l.n.mail.post(func(r *role) {
			if r.n.store.Log() == log { // not replaced meanwhile
				r.markDamaged(err)
			}
		})
	})
}

func (r *role) markDamaged(err error) {
	if r.Self.Damaged == "" {
		r.n.events.Add(adminapi.KindDamaged, uint64(r.Self.Sealed), fmt.Sprintf("log corruption detected, requesting a snapshot from the leader: %v", err))
		r.n.logs.setDamage(err.Error())
	}
	var after record.Position
	if c, ok := errors.AsType[*wal.CorruptionError](err); ok {
		after = c.Position + 1
	}
	r.Damage(err.Error(), after)
}

// drain stops proposals and waits, for at most one election timeout, until every
// follower that is in sync has flushed the whole log.
func (l *leadership) drain() {
	ctx, cancel := context.WithTimeout(l.ctx, l.n.cfg.ElectionTimeout)
	defer cancel()
	inSync := l.followers().InSync
	if len(inSync) == 0 {
		return
	}
	if _, err := l.leader.Transfer(ctx, ""); err != nil {
		return
	}
	end := l.n.store.Log().Positions().Append
	behind := func(f repl.FollowerStatus) bool { return f.Flushed < end && slices.Contains(inSync, f.Node) }
	for slices.ContainsFunc(l.leader.Status().Followers, behind) && rest(ctx, time.Millisecond) {
	}
}

// logSurvey describes the corrupt and quarantined logs for the status. runSurvey
// reads them in the background, because that takes time.
type logSurvey struct {
	wake chan struct{} // capacity 1

	mu      sync.Mutex
	damage  string // corruption in the current log, "" if none is known
	changes int    // calls of setDamage
	current bool   // logs reflects the last change
	logs    []adminapi.LogCopy
}

// setDamage records the state of the current log and requests a new survey.
func (s *logSurvey) setDamage(why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if why != "" && s.damage != "" {
		return
	}
	s.damage, s.current = why, false
	s.changes++
	poke(s.wake)
}

// surveyInterval is how soon the status stops listing a deleted quarantined log.
const surveyInterval = 5 * time.Second

func (n *Node) runSurvey(ctx context.Context) {
	s, cfg := &n.logs, store.Config{Dir: n.cfg.DataDir, FS: n.cfg.FS}
	tick := time.NewTicker(surveyInterval)
	defer tick.Stop()
	for {
		s.mu.Lock()
		damaged, changes, known := s.damage != "", s.changes, s.logs
		if !s.current {
			known = nil
		}
		s.mu.Unlock()
		names, _ := store.QuarantinedLogs(cfg) // the store reports an unreadable directory
		if damaged {
			names = append(names, store.CurrentLog)
		}
		logs := surveyLogs(ctx, cfg, names, known)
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

// surveyLogs describes the named logs. It reads only those that are not known.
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

// storage is the value of Status.Storage.
func (n *Node) storage() *adminapi.Storage {
	p, loss := n.store.Log().Positions(), n.store.Meta().Loss
	s := &n.logs
	s.mu.Lock()
	defer s.mu.Unlock()
	return &adminapi.Storage{End: apiLogEnd(record.LogEnd{Epoch: p.Epoch, Position: p.Append}), LostEnd: apiLogEnd(loss.Possible),
		Corruption: s.damage, Surveyed: s.current, Logs: s.logs}
}

func apiLogEnd(e record.LogEnd) adminapi.LogEnd {
	return adminapi.LogEnd{Epoch: uint64(e.Epoch), Position: uint64(e.Position)}
}
