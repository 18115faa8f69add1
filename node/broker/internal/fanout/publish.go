package fanout

import (
	"cmp"
	"context"

	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/dispatch"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/temporary"
	"baton/node/broker/internal/topicindex"
	"baton/node/broker/internal/topicstats"
	"baton/node/broker/selector"
	"baton/store/record"
)

// routeToTopic adds a target for each durable subscription that receives the message, and stages one
// publication if the topic has non-durable subscribers. It also attaches the topic's counters.
func (r *Router) routeToTopic(d destination.Destination, m *record.Message, original string) {
	targetsBefore := len(r.targets)
	if !r.inMemoryOnly {
		r.addDurableTargets(d, m, original)
	}
	hasDurableCopies := len(r.targets) > targetsBefore

	// Only a limited number of topics get counters. A higher limit applies if the topic has subscribers.
	countersMax := topicstats.UnsubscribedMax
	if hasDurableCopies {
		countersMax = topicstats.SubscribedMax
	}

	if r.hub.HasSubscriber(d.Name) {
		r.addPublication(dispatch.Publication{To: d, Slow: r.policyOf(d).SlowSubscriber}, m, original)
		countersMax = topicstats.SubscribedMax
	}
	r.staged.Attach(r.hub.TopicStats.CountersFor(d.Name, countersMax))
}

// addDurableTargets adds a target for each durable subscription of the topic d whose selector may match the message.
func (r *Router) addDurableTargets(d destination.Destination, m *record.Message, original string) {
	var sender *access.Identity
	if r.from != nil {
		sender = &r.from.User
	}
	copyTarget := target{topic: r.settingsOf(d).text, original: original, deadline: r.expiryFor(r.policyOf(d), m)}
	stored := m
	copyDiffers := copyTarget.deadline != m.Deadline || original != ""
	if copyDiffers { // selectors must see the copy that is delivered
		stored = r.copyMessage(m, d, original)
	}

	r.selection = topicindex.Select(stored, cmp.Or(original, copyTarget.topic), &r.hub.Evaluations)
	r.hub.Durables.EachQueue(r.view(), sender, d.Name, &r.selection, func(queue string, verdict selector.Verdict) {
		copyTarget.queue = queue
		copyTarget.unfiltered = verdict == selector.Undecided
		r.targets = append(r.targets, copyTarget)
	})
	r.selection = topicindex.Selection{} // the router must not retain the message
}

// routeToTemporary routes a message to a temporary destination. A full temporary queue rejects the message,
// because only its owner can free space and messages must not be dropped. That error is ErrDestination for a
// client, and ErrFull for a scheduled message. A missing destination is no error.
func (r *Router) routeToTemporary(d destination.Destination, m *record.Message) (err error) {
	sentByClient := r.from != nil
	var contents temporary.Contents
	var envelope temporary.Envelope
	if sentByClient {
		contents, envelope, err = r.from.Temporaries.OpenToSend(d, m)
	} else {
		contents, envelope = r.hub.Temporaries.OpenToSend(d)
	}
	if err != nil {
		return err
	}

	p, err := dispatch.NewTemporaryPublication(d, contents, envelope, m, sentByClient)
	if err != nil {
		return err
	}
	if p.IsForTemporaryTopic() {
		r.staged.Attach(r.hub.TopicStats.Temporary())
	}
	r.addPublication(p, m, "") // the copy gets no original destination header
	return nil
}

// CommitAndPublish commits a batch outside any session, and then publishes its in-memory messages. If ctx
// ends first, both may still happen.
func (g *Gate) CommitAndPublish(ctx context.Context, p *Batch) error {
	ended := g.hub.Term.Submit(&p.Proposal)
	published := make(chan proposal.Outcome, 1)
	g.hub.Term.Go(func() {
		select {
		case o := <-ended:
			g.hub.PublishInMemory(p.Published)
			published <- o
		case <-g.hub.Term.Context().Done():
		}
	})
	return g.hub.Term.Await(ctx, published).Err()
}
