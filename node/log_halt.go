package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"baton/node/admin"
	"baton/node/admin/adminapi"
	"baton/repl"
	"baton/repl/progress"
	"baton/store"
	"baton/store/index"
	"baton/store/inspect"
	"baton/store/record"
)

// haltContents is how many records of a batch are shown.
const haltContents = 100

// halted is told by the applier when it stands in front of another batch that it
// cannot apply, or has got past it (nil). Whoever has a copy of the log that is
// not applied is a member like any other, but for clients.
func (n *Node) halted(e *store.HaltError) {
	var h *adminapi.Halt
	if e != nil {
		h = n.describeHalt(e)
	}
	n.mu.Lock()
	was := n.mu.halt
	n.mu.halt = h
	n.mu.Unlock()
	defer n.mail.post(func(*role) {}) // it publishes that
	if h == nil {
		n.events.Add(adminapi.KindWentOn, was.Epoch, fmt.Sprintf("%s is past the batch at position %d", n.cfg.ID, was.Position), "position", fmt.Sprint(was.Position))
		return
	}
	n.events.Add(adminapi.KindHalted, h.Epoch, n.cfg.ID+" "+h.String(), "position", fmt.Sprint(h.Position))
	n.mail.post(func(r *role) {
		if r.leadership != nil && r.leadership.serving() {
			r.Resign(n.cfg.ID + " " + h.String())
		}
	})
}

func (n *Node) halt() *adminapi.Halt {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.halt
}

// describeHalt says what operators have to know of the batch.
func (n *Node) describeHalt(e *store.HaltError) *adminapi.Halt {
	h := &adminapi.Halt{Position: uint64(e.Header.Position), Epoch: uint64(e.Header.Epoch), Checksum: e.Header.BodyCRC,
		Bytes: int(e.Header.Length), Records: int(e.Header.Count), At: e.Header.Time, Newer: errors.Is(e.Err, record.ErrVersion), Error: strings.TrimPrefix(e.Err.Error(), index.ErrRecord.Error()+": "), Command: n.skipCommand(e.Header.Position)}
	raw, err := n.store.Log().Read(e.Header.Position, 1)
	if err != nil || len(raw) == 0 {
		return h // it was cut off or replaced meanwhile: the next round tells
	}
	for _, l := range inspect.Lines(e.Header, raw, haltContents) {
		h.Contents = append(h.Contents, adminapi.HaltRecord{Type: l.Type, Queue: l.Queue, ID: l.ID, Bytes: l.Size, Detail: l.Detail, Error: l.Error})
	}
	return h
}

// skipCommand is what an operator types.
func (n *Node) skipCommand(at record.Position) string {
	c := "baton skip --zk " + strings.Join(n.cfg.ZK, ",")
	if n.cfg.ZKPath != DefaultZKPath {
		c += " --zk-path " + n.cfg.ZKPath
	}
	return fmt.Sprintf("%s --position %d", c, at)
}

// showHalt adds to a status that the node stands in front of a batch.
func (n *Node) showHalt(s *adminapi.Status) {
	h := n.halt()
	if h == nil {
		return
	}
	s.Halt, s.Reason = h, h.String()
	s.Positions.Commit = max(s.Positions.Commit, uint64(n.knownCommit()))
	if s.Role == adminapi.RoleLeader && s.State == adminapi.StatePromoting {
		s.State = adminapi.StateHalted
	}
}

// runYield hands leadership over, while this node cannot serve, to a follower
// that was able to apply what this one was not: another program runs there.
func (l *leadership) runYield() {
	tick := time.NewTicker(l.n.cfg.ElectionTimeout)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-l.ctx.Done():
			return
		}
		if l.serving() {
			return
		}
		h := l.n.halt()
		if h == nil {
			continue
		}
		if to, ok := l.ahead(h); ok {
			if err := l.n.Transfer(l.ctx, to); err != nil && l.ctx.Err() == nil {
				l.n.cfg.Logger.Warn("could not hand over to a node that can serve; trying again", "to", to, "err", err)
			}
		}
	}
}

// ahead finds a follower that is past the batch.
func (l *leadership) ahead(h *adminapi.Halt) (string, bool) {
	for _, f := range l.leader.Status().Followers {
		if f.Voter && f.Connected && f.State == progress.InSync && uint64(f.Applied) > h.Position {
			return f.Node, true
		}
	}
	return "", false
}

// errNotHalted means that an operator named a batch at which the leader does not
// stand.
var errNotHalted = errors.New("node: nothing is to be passed over")

// Skip has a quorum decide that the batch in front of which this leader stands
// does nothing. It returns when the leader is past it.
func (o operator) Skip(ctx context.Context, s adminapi.Skip) error {
	l, leader := o.n.leading()
	h := o.n.halt()
	refuse := func(code string, err error) error {
		return &admin.Refusal{Status: http.StatusConflict, Code: code, Err: err}
	}
	switch {
	case l == nil:
		return refuse("not_leader", o.n.notLeader(leader))
	case h == nil:
		return refuse("not_halted", fmt.Errorf("%w: %s can apply its whole log", errNotHalted, o.n.cfg.ID))
	case h.Skip() != s:
		return refuse("not_halted", fmt.Errorf("%w at position %d of epoch %d with checksum %08x: %s stands at position %d of epoch %d with checksum %08x",
			errNotHalted, s.Position, s.Epoch, s.Checksum, o.n.cfg.ID, h.Position, h.Epoch, h.Checksum))
	}
	if to, ok := l.ahead(h); ok {
		return refuse("not_halted", fmt.Errorf("%w: %s could apply the batch, and takes over; upgrade the others to its version", errNotHalted, to))
	}
	batch := record.NewBatch(32)
	batch.Add(record.TypeSkip, record.Skip{Position: record.Position(s.Position), Epoch: record.Epoch(s.Epoch), BodyCRC: s.Checksum}.AppendTo)
	err := l.proposeAndWait(batch)
	if errors.Is(err, repl.ErrNoQuorum) {
		return &admin.Refusal{Status: http.StatusServiceUnavailable, Code: "no_quorum", Err: err}
	}
	if err != nil {
		return refusal(err)
	}
	o.n.applier.commit(l.leader.Commit())
	return refusal(o.n.applier.wait(ctx, record.Position(h.Position)+record.Position(h.Bytes)))
}
