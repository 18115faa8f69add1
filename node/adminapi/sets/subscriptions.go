package sets

import (
	"context"

	"baton/node/adminapi"
)

// A SubscriptionName identifies a durable subscription. The client ID "-" selects the consumer queues of a virtual topic.
type SubscriptionName struct{ ClientID, Name string }

// Unsubscribe deletes durable subscriptions with all their messages. A subscription that has a consumer is [Failed]. The
// error is the one that has ended the action early.
func Unsubscribe(ctx context.Context, admin *adminapi.Client, names []SubscriptionName, report Report) (Outcomes[SubscriptionName], error) {
	unsubscribe := func(s SubscriptionName) error { return admin.Unsubscribe(ctx, s.ClientID, s.Name) }
	return each(ctx, names, adminapi.ParallelRequests, report, unsubscribe)
}

// PreviewUnsubscribe returns the outcomes that [Unsubscribe] would have, and the number of messages in each subscription that
// it would delete. Consumer queues have no such number, because they keep their messages.
func PreviewUnsubscribe(
	ctx context.Context, admin *adminapi.Client, names []SubscriptionName, report Report,
) (list Outcomes[SubscriptionName], depths map[SubscriptionName]uint64, err error) {
	list, err = Unsubscribe(ctx, admin.Preview(), names, report)
	if err != nil {
		return nil, nil, err
	}
	all, err := admin.Subscriptions(ctx)
	if err != nil {
		return nil, nil, err
	}
	deletes := map[SubscriptionName]bool{}
	for _, name := range list.Items(Done) {
		deletes[name] = true
	}
	depths = map[SubscriptionName]uint64{}
	for _, s := range all {
		if name := (SubscriptionName{s.ClientID, s.Name}); deletes[name] {
			depths[name] = s.Depth
		}
	}
	return list, depths, nil
}
