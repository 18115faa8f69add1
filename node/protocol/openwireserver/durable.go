package openwireserver

import (
	"fmt"
	"slices"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/protocol/openwire"
)

// durableName returns the name of a consumer's durable subscription, or "" if the consumer is not durable.
// As in ActiveMQ, a queue consumer is never durable. It returns ErrDestination for an empty name.
func durableName(info *openwire.ConsumerInfo, from []destination.Destination) (string, error) {
	if info.SubscriptionName == nil || !slices.ContainsFunc(from, destination.Destination.IsTopic) {
		return "", nil
	}
	if *info.SubscriptionName == "" {
		return "", fmt.Errorf("%w: the name of the durable subscription is empty; choose a name", broker.ErrDestination)
	}
	return *info.SubscriptionName, nil
}

// handleRemoveSubscription deletes a durable subscription.
func (c *conn) handleRemoveSubscription(info *openwire.RemoveSubscriptionInfo) error {
	if err := c.Session.Durables.Delete(info.SubscriptionName); err != nil {
		return err
	}
	return c.sendResponse(&info.BaseCommand)
}
