package sets

import (
	"context"
	"errors"

	"baton/node/adminapi"
)

// A SubscriptionName identifies a durable subscription. The client ID "-" selects the consumer queues of a virtual topic.
type SubscriptionName struct{ ClientID, Name string }

// A Subscription is the target of a deletion.
type Subscription struct {
	SubscriptionName
	// Listed is the subscription that a preview has seen. It is nil without a preview, and for consumer queues, which keep
	// their messages.
	Listed *adminapi.Subscription
}

// Unsubscribe deletes durable subscriptions with all their messages. A subscription is [Failed] if it has a consumer, or
// if it was created again since its preview. The error is the one that has ended the action early.
func Unsubscribe(ctx context.Context, admin *adminapi.Client, list []Subscription, report Report) (Outcomes[Subscription], error) {
	return each(ctx, list, adminapi.ParallelRequests, report, func(s Subscription) error {
		var generation uint64
		if s.Listed != nil {
			generation = s.Listed.Generation
		}
		return admin.Unsubscribe(ctx, s.ClientID, s.Name, generation)
	})
}

// PreviewUnsubscribe returns the outcomes that [Unsubscribe] would have. Pass the items that are [Done] to that function.
func PreviewUnsubscribe(
	ctx context.Context, admin *adminapi.Client, names []SubscriptionName, report Report,
) (Outcomes[Subscription], error) {
	all, err := admin.Subscriptions(ctx)
	if err != nil {
		return nil, err
	}
	listed := make(map[SubscriptionName]*adminapi.Subscription, len(all))
	for i, s := range all {
		listed[SubscriptionName{s.ClientID, s.Name}] = &all[i]
	}
	targets := make([]Subscription, len(names))
	for i, name := range names {
		targets[i] = Subscription{name, listed[name]}
	}
	preview := admin.Preview()
	return each(ctx, targets, adminapi.ParallelRequests, report, func(s Subscription) error {
		err := preview.Unsubscribe(ctx, s.ClientID, s.Name, 0)
		if err == nil && s.Listed == nil && s.ClientID != "-" {
			return errNewSubscription
		}
		return err
	})
}

var errNewSubscription = adminapi.WithCode(adminapi.CodeInUse, errors.New("the subscription has just been created"))
