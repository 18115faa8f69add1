package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"baton/demo/trace"
	"baton/node/adminapi"
	"baton/node/adminapi/deadletter"
	"baton/node/listener"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
)

// Queue names in snapshots are escaped with [escape.Name]. The operations in this file accept
// names in that form.

var errNoLeader = errors.New("the cluster has no leader; try again after the election")

func (s *Source) leaderClient() (*adminapi.Client, error) {
	leader := s.Snapshot().Leader
	if leader == "" {
		return nil, errNoLeader
	}
	return s.clientOf(leader), nil
}

// Browse returns a page of messages from a queue without consuming them. It does not escape their
// texts, so that they can be exported.
func (s *Source) Browse(ctx context.Context, queue string, b adminapi.Browse) (adminapi.Page, error) {
	c, err := s.leaderClient()
	if err != nil {
		return adminapi.Page{}, err
	}
	return c.Browse(ctx, escape.ParseName(queue), b)
}

// Topics returns the leader's topic statistics. It does not escape their texts.
func (s *Source) Topics(ctx context.Context) ([]adminapi.Topic, error) {
	c, err := s.leaderClient()
	if err != nil {
		return nil, err
	}
	return c.Topics(ctx)
}

// Publish sends a text message to a queue and returns the message ID after the commit.
func (s *Source) Publish(ctx context.Context, queue, text string) (string, error) {
	c, err := s.leaderClient()
	if err != nil {
		return "", err
	}
	id, err := c.Publish(ctx, escape.ParseName(queue), adminapi.Publish{Text: text})
	s.logResult(err, fmt.Sprintf("publish %s to %s", textfmt.Count(len(text), "byte"), queue))
	return component.Clean(id), err
}

// FetchMessage returns the message with the given reference, including its whole body. If the
// message has left the queue, found is false.
func FetchMessage(ctx context.Context, from deadletter.Browser, queue, ref string) (m adminapi.Message, found bool, err error) {
	priority, number, _ := strings.Cut(ref, "-")
	sequence, err := strconv.ParseUint(number, 10, 64)
	if err != nil || sequence == 0 {
		return m, false, fmt.Errorf("invalid message reference %q", ref)
	}
	p, err := from.Browse(ctx, queue, adminapi.Browse{
		After: fmt.Sprintf("%s-%d", priority, sequence-1),
		Limit: 1,
		Body:  adminapi.BrowseWholeBody,
	})
	if err != nil || len(p.Messages) == 0 || p.Messages[0].Ref != ref {
		return m, false, err
	}
	return p.Messages[0], true, nil
}

// Pause pauses or resumes delivery from a queue.
func (s *Source) Pause(ctx context.Context, queue string, paused bool) error {
	c, err := s.leaderClient()
	if err != nil {
		return err
	}
	err = c.PauseQueue(ctx, escape.ParseName(queue), paused)
	verb := "resume "
	if paused {
		verb = "pause "
	}
	s.logQueueAction(err, verb+queue)
	return err
}

// Connections returns the connections that consume from a queue, or all connections if queue is "".
func (s *Source) Connections(ctx context.Context, queue string) ([]adminapi.Connection, error) {
	c, err := s.leaderClient()
	if err != nil {
		return nil, err
	}
	list, err := c.Connections(ctx, escape.ParseName(queue))
	return Sanitized(list), err
}

// Disconnect closes a client's connection and blocks reconnection for the given duration.
func (s *Source) Disconnect(ctx context.Context, client uint64, blockFor time.Duration) error {
	c, err := s.leaderClient()
	if err != nil {
		return err
	}
	err = c.Disconnect(ctx, client, blockFor)
	s.logQueueAction(err, fmt.Sprintf("disconnect client %d and block it for %s", client, blockFor))
	return err
}

// Purge deletes the messages named by refs from a queue, or all messages if refs is nil. It skips
// messages that a consumer has received but not acknowledged.
func (s *Source) Purge(ctx context.Context, queue string, refs []string) (adminapi.Progress, error) {
	c, err := s.leaderClient()
	if err != nil {
		return adminapi.Progress{}, err
	}
	var p adminapi.Progress
	if refs == nil {
		p, err = c.Purge(ctx, escape.ParseName(queue), nil)
	} else {
		p, err = c.Remove(ctx, escape.ParseName(queue), refs, nil)
	}
	s.logQueueAction(err, fmt.Sprintf("purge %s: %s", queue, textfmt.Count(p.Done, "message")))
	return p, err
}

// MoveMessages moves messages from a queue to another destination.
func (s *Source) MoveMessages(ctx context.Context, queue string, m adminapi.Move) (adminapi.Progress, error) {
	c, err := s.leaderClient()
	if err != nil {
		return adminapi.Progress{}, err
	}
	to := cmp.Or(m.To, "their original queues")
	m.To = escape.ParseName(m.To)
	p, err := c.MoveMessages(ctx, escape.ParseName(queue), m, nil)
	s.logQueueAction(err, fmt.Sprintf("move %s from %s to %s", textfmt.Count(p.Done, "message"), queue, to))
	return p, err
}

// Schedules returns a page of scheduled messages.
func (s *Source) Schedules(ctx context.Context, l adminapi.ListSchedules) (adminapi.SchedulePage, error) {
	c, err := s.leaderClient()
	if err != nil {
		return adminapi.SchedulePage{}, err
	}
	l.Queue = escape.ParseName(l.Queue)
	p, err := c.Schedules(ctx, l)
	for i := range p.Schedules {
		x := &p.Schedules[i]
		sanitizeStrings(&x.ID, &x.Destination, &x.Cron, &x.Zone)
	}
	return p, err
}

// RemoveSchedules deletes the selected scheduled messages and returns their number.
func (s *Source) RemoveSchedules(ctx context.Context, p adminapi.ScheduleFilter) (int, error) {
	c, err := s.leaderClient()
	if err != nil {
		return 0, err
	}
	p.Queue = escape.ParseName(p.Queue)
	n, err := c.RemoveSchedules(ctx, p)
	s.logQueueAction(err, "remove "+textfmt.Count(n, "scheduled message"))
	return n, err
}

// logQueueAction is like logResult, for an operation that changes a queue or a client.
func (s *Source) logQueueAction(err error, text string) {
	if err == nil && s.cfg.OnQueueAction != nil {
		s.cfg.OnQueueAction(component.Clean(text))
	}
	s.logResult(err, text)
}

// logResult adds an operation and its error, if any, to the event list.
func (s *Source) logResult(err error, text string) {
	if err != nil {
		text = "failed: " + text + ": " + err.Error()
	}
	s.appendEvent(NewActionEvent(s.cfg.Now(), "", text))
}

// Trace sends a test message through a dedicated queue and reports the timing of each stage.
func (s *Source) Trace(ctx context.Context) (trace.Trace, error) {
	snap := s.Snapshot()
	cfg := trace.Config{
		TLS:      s.cfg.TLS,
		Login:    s.cfg.Login,
		Passcode: s.cfg.Passcode,
		Nodes:    map[string]*adminapi.Client{},
	}
	for i := range snap.Nodes {
		n := &snap.Nodes[i]
		if n.Fresh == Fresh {
			cfg.Nodes[n.ID] = s.clientOf(n.ID)
			cfg.Stomp = append(cfg.Stomp, n.Status.Addresses[listener.STOMP])
		}
	}
	if snap.Leader == "" || len(cfg.Stomp) == 0 {
		return trace.Trace{}, errNoLeader
	}
	s.logResult(nil, "trace a message")
	t, err := trace.Run(ctx, cfg)
	t.ID = component.Clean(t.ID)
	return t, textfmt.PlainError(err)
}
