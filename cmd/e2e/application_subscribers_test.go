package e2e

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/demo/cluster"
)

// A topicSubscriber describes one non-durable JMS subscriber. The test passes the fields to
// testdata/application/Subscribers.java.
type topicSubscriber struct {
	Name       string
	Connection string
	Factory    jmsFactory
	Container  jmsContainer
	Ack        string // an element of listenerAckModes
	Topic      string // "busy" has messages during each break, and "quiet" has none
	Slow       bool   // the subscriber is behind at each break
}

// String returns the fields as NAME:VALUE pairs, separated by spaces.
func (s topicSubscriber) String() string {
	type fields topicSubscriber // has no String method
	return strings.Trim(fmt.Sprintf("%+v", fields(s)), "{}")
}

// planSubscribers returns the settings, the breaks and the subscribers for a seed. For each acknowledgement mode, there is a slow
// subscriber with its own connection, and one of each topic that keeps up on a shared connection.
func planSubscribers(seed uint64) (plan *listenerPlan, subscribers []topicSubscriber) {
	rng := rand.New(rand.NewPCG(seed, 2))
	plan = &listenerPlan{
		likeActiveMQ: rng.IntN(2) == 0,
		breaks:       []string{listenerDisconnect, oneOf(rng, "kill", "stop", "transfer"), oneOf(rng, "kill", listenerDisconnect)},
	}
	rng.Shuffle(len(plan.breaks), func(i, j int) { plan.breaks[i], plan.breaks[j] = plan.breaks[j], plan.breaks[i] })
	for _, ack := range listenerAckModes {
		subscribers = append(subscribers, topicSubscriber{Name: "slow." + ack, Connection: ack, Ack: ack, Topic: "busy", Slow: true})
		for _, topic := range []string{"busy", "quiet"} {
			shared := oneOf(rng, "shared0", "shared1")
			subscribers = append(subscribers, topicSubscriber{Name: topic + "." + ack, Connection: shared, Ack: ack, Topic: topic})
		}
	}

	framework := newJMSFramework(seed)
	for i := range subscribers {
		s := &subscribers[i]
		s.Factory = framework.factory(s.Connection)
		s.Container = framework.container(s.Connection, s.Ack)
		if s.Container == defaultContainer && s.Ack == "transacted" {
			s.Container = simpleContainer // the other one ends the subscription after a failed commit, with any broker
		}
	}
	return plan, subscribers
}

// runSubscribers runs the non-durable subscribers for a seed. The command runs the Java program. upgrade may be nil.
// A leader change can lose the backlog of a subscriber. The function checks these rules:
//
//   - No connection gets an error, and no message becomes a dead letter.
//   - A reconnect to the same leader causes no loss, and each repeat is marked.
//   - A subscriber receives all that is published to a new leader.
//   - A subscriber of a quiet topic misses nothing.
func runSubscribers(t *testing.T, seed uint64, java *exec.Cmd, upgrade *appUpgrade) {
	plan, subscribers := planSubscribers(seed)
	transfer := slices.Index(plan.breaks, "transfer")
	if transfer >= 0 && upgrade != nil {
		plan.breaks[transfer] = "stop" // the earlier release must not lead again, because it would report the lost backlogs as errors
	}
	t.Logf("like ActiveMQ: %v; breaks: %v", plan.likeActiveMQ, plan.breaks)
	r := &listenerRun{appRun: appRun{t: t, ledger: newAppLedger(nil)}, plan: plan}
	r.cluster = launch(t, func(cfg *cluster.Config) {
		cfg.DataDir = memoryDir(t)
		if plan.likeActiveMQ {
			cfg.Policies = "like: activemq\n"
		}
		if upgrade != nil {
			cfg.Binary = upgrade.link
		}
	})
	r.startJava(java)
	ctx := t.Context()
	defer func() {
		if t.Failed() {
			t.Logf("errors and events of the subscribers:\n%s", r.ledger.describeNotes())
		}
	}()

	r.began = time.Now()
	if upgrade != nil {
		upgrade.upgradeFollowers(ctx, &r.appRun)
	}
	for _, s := range subscribers {
		t.Log(s)
		r.command("subscribe", s)
		r.awaitEvents(ctx, patience, "a subscriber has not started", s.Name+" subscribed")
	}
	for round := range plan.breaks {
		r.command("publish", round)
		r.awaitEvents(ctx, patience, "the publisher is stuck", fmt.Sprint("published ", round))
		r.breakConnections(ctx, round)
		r.command("check", round)
		r.awaitEvents(ctx, patience, "a subscriber has stopped", fmt.Sprint("checked ", round))
		require.False(t, r.ledger.hasEvent("failed"), "a subscriber reports a violation after break %d", round)
	}
	r.checkNoDeadLetters(ctx)
	assert.Empty(t, r.cluster.TakeUnexpectedExits())
}
