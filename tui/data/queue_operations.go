package data

import (
	"context"
	"errors"
	"fmt"
	"io"

	"baton/demo/trace"
	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/client"
	"baton/node/client/feed"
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

// Leader returns the client of the present leader, for the functions of package sets. The caller must pass the result of
// each action to [Source.RecordAction].
func (s *Source) Leader() (*adminapi.Client, error) { return s.leaderClient() }

// RecordAction adds the result of an action to the event list. If the action has changed the cluster, or may have, it
// also calls Config.OnQueueAction.
func (s *Source) RecordAction(description string, changed bool) {
	if changed && s.cfg.OnQueueAction != nil {
		s.cfg.OnQueueAction(component.Clean(description))
	}
	s.logResult(nil, description)
}

// Browse returns a page of messages from a queue without consuming them. It does not escape their texts.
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
	s.logResult(err, fmt.Sprintf("publish %s to %s", textfmt.Count(len(text), "byte"), QueueLabel(queue)))
	return component.Clean(id), err
}

// Connections returns the connections that consume from a queue, or all connections if queue is "".
func (s *Source) Connections(ctx context.Context, queue string) ([]adminapi.Connection, error) {
	c, err := s.leaderClient()
	if err != nil {
		return nil, err
	}
	list, err := c.Connections(ctx, escape.ParseName(queue))
	for _, connection := range list {
		for i := range connection.Consumers {
			consumer := &connection.Consumers[i]
			consumer.Destination = destination.Display(consumer.Destination)
		}
	}
	return Sanitized(list), err
}

// Schedules returns a page of scheduled messages.
func (s *Source) Schedules(ctx context.Context, request adminapi.ListSchedules) (adminapi.SchedulePage, error) {
	c, err := s.leaderClient()
	if err != nil {
		return adminapi.SchedulePage{}, err
	}
	request.Queue = escape.ParseName(request.Queue)
	page, err := c.Schedules(ctx, request)
	for i := range page.Schedules {
		schedule := &page.Schedules[i]
		schedule.Destination = destination.Display(schedule.Destination)
		schedule.ID = escape.Argument(schedule.ID)
		sanitizeStrings(&schedule.Cron, &schedule.Zone)
	}
	return page, err
}

// logQueueAction adds an operation that changes a queue or a client to the event list. If the operation
// succeeded, it also calls Config.OnQueueAction.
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

// messagingConfig returns the addresses and the credentials for sending messages. Error: errNoLeader.
func (s *Source) messagingConfig() (trace.Config, error) {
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
		return cfg, errNoLeader
	}
	return cfg, nil
}

// connectLoader returns a client for loads into a queue, whose name is not escaped. The caller must close it.
func (s *Source) connectLoader(queue string) (*client.Client, error) {
	messaging, err := s.messagingConfig()
	if err != nil {
		return nil, err
	}
	if s.lacksLogin() { // the leader would report a refused login as a problem
		return nil, errNoLogin
	}
	cfg, err := messaging.Client("console")
	if err != nil {
		return nil, err
	}
	cfg.Resend, cfg.Shovel, cfg.CheckQueue = true, true, destination.QueueNamed(queue).String()
	return client.New(cfg)
}

var errNoLogin = errors.New("sending messages needs a login; start the console with --login and --passcode-file")

// lacksLogin reports whether the leader accepts only messaging clients with credentials, and the console has none.
func (s *Source) lacksLogin() bool {
	snap, tls := s.Snapshot(), s.cfg.TLS
	leader := snap.NodeByID(snap.Leader)
	mayHaveCertificate := tls != nil && (tls.Certificates != nil || tls.GetClientCertificate != nil)
	return leader != nil && leader.Status.Users != nil && leader.Status.Users.Anonymous == nil && s.cfg.Login == "" && !mayHaveCertificate
}

// CheckLoad logs in as [Source.Load] does, and returns what the leader says about a load into the queue.
func (s *Source) CheckLoad(ctx context.Context, queue string) (client.Peer, error) {
	conn, err := s.connectLoader(queue)
	if err != nil {
		return client.Peer{}, err
	}
	defer conn.Close()
	return conn.Peer(ctx)
}

// Load sends exported messages to a queue, whose name is not escaped. It passes the number of confirmed messages to
// progress. It waits for a leader and for room in the queue until ctx ends. The caller must pass the result to
// [Source.RecordAction].
func (s *Source) Load(ctx context.Context, queue string, messages io.Reader, progress func(sent int)) (feed.Loaded, error) {
	conn, err := s.connectLoader(queue)
	if err != nil {
		return feed.Loaded{}, err
	}
	defer conn.Close()
	sender := feed.NewSender(conn, feed.Config{To: destination.QueueNamed(queue).String(), Progress: progress})
	err = sender.Load(ctx, messages)
	return sender.Loaded(), err
}

// Trace sends a test message through a dedicated queue and reports the timing of each stage.
func (s *Source) Trace(ctx context.Context) (trace.Trace, error) {
	cfg, err := s.messagingConfig()
	if err != nil {
		return trace.Trace{}, err
	}
	s.logResult(nil, "trace a message")
	t, err := trace.Run(ctx, cfg)
	t.ID = component.Clean(t.ID)
	return t, textfmt.PlainError(err)
}
