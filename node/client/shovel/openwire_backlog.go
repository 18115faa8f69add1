package shovel

import (
	"context"
	"errors"
	"slices"

	"baton/node/adminapi"
	"baton/node/protocol/openwire"
)

// Backlog implements [Source]. It closes the source's connection first, and retries after a connection
// failure.
func (s *OpenWireSource) Backlog(ctx context.Context) (Backlog, error) {
	s.Close() // requeues the unacknowledged deliveries
	for failures := 1; ; failures++ {
		backlog, err := s.inspectBacklog(ctx)
		if err == nil || errors.Is(err, errNoQueueList) {
			return backlog, err
		}
		if err := s.awaitRetry(ctx, err, failures); err != nil {
			return Backlog{}, err
		}
	}
}

// inspectBacklog makes one attempt to count the remaining messages, on a connection of its own.
func (s *OpenWireSource) inspectBacklog(ctx context.Context) (Backlog, error) {
	in, err := s.newInspector(ctx)
	if err != nil {
		return Backlog{}, err
	}
	defer in.client.Close()
	if in.client.Shovel() {
		return in.batonBacklog(ctx)
	}
	return in.activeMQBacklog(ctx)
}

// batonBacklog counts the remaining messages with the shovel extension. It sends one query per
// queue name, because the length of a composite destination is limited.
func (in *inspector) batonBacklog(ctx context.Context) (backlog Backlog, err error) {
	for _, queue := range in.source.Queues {
		left, err := in.queryBacklog(ctx, queue)
		if err != nil {
			return backlog, err
		}
		for _, b := range left {
			// Overlapping patterns report the same queue more than once.
			if !slices.ContainsFunc(backlog.Left, func(known adminapi.Backlog) bool { return known.Place == b.Place }) {
				backlog.Left = append(backlog.Left, b)
			}
		}
	}
	return backlog, nil
}

// queryBacklog returns the backlog report for a queue name or pattern. With the shovel extension, the
// report is the first message that a browser receives.
func (in *inspector) queryBacklog(ctx context.Context, queue string) ([]adminapi.Backlog, error) {
	var body []byte
	err := in.runQuery(ctx, query{
		from:   queueNamed(queue),
		browse: true,
		visit: func(d *openwire.MessageDispatch) (last bool) {
			if d.Message != nil {
				body = slices.Clone(d.Message.Content)
			}
			return true
		},
	})
	if err != nil {
		return nil, err
	}
	return parseBacklog(body)
}
