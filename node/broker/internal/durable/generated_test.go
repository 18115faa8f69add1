package durable_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/term"
	"baton/store/record"
)

func TestRefusedRemovalOfAnOrphanIsRetried(t *testing.T) {
	orphan := record.Subscribe{ClientID: "baton-connection-1", Name: "name", Destination: "t"}
	runWithSubscription(t, "busy log", queueState{}, orphan, func(t *testing.T, s *queueState) {
		before := s.log.Proposed()
		s.log.FailProposals(brokererr.ErrBusy)
		s.table.Start()
		synctest.Sleep(term.RetryInterval)
		require.Equal(t, 2, s.log.Proposed()-before, "one attempt per interval")
		require.Len(t, s.log.UnsortedSubscriptions(), 1)

		s.log.FailProposals(nil)
		synctest.Sleep(term.RetryInterval)
		require.Empty(t, s.log.UnsortedSubscriptions())
	})
}

// idleClient is a client that gets no delivery.
type idleClient struct{ broker.Client }

func (idleClient) Answer([]broker.Op, broker.Outcome) {}

func TestSubscriptionThatCommitsAfterItsConnectionIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		s := log.Broker(t).NewSession(idleClient{})
		s.Durables.GenerateClientID()
		log.DelayApply(brokererr.ErrNoQuorum)
		_, err := s.Subscribe(broker.SubscribeOptions{From: []destination.Destination{destination.TopicNamed("t")}, Durable: "name"})
		require.ErrorIs(t, err, brokererr.ErrNoQuorum)
		_ = s.Close(true) // may repeat the error
		synctest.Sleep(3 * term.RetryInterval / 2)

		log.CatchUp()
		require.Len(t, log.UnsortedSubscriptions(), 1)
		synctest.Sleep(time.Second)
		require.Empty(t, log.UnsortedSubscriptions())
	})
}
