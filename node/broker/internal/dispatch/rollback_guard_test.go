package dispatch

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/queue"
)

// The states of a delivery in a letterSource.
const (
	letterWaiting  = '.' // awaits an ack
	letterHeld     = 'h' // a transaction has acknowledged it
	letterAcked    = 'a'
	letterRequeued = 'r'
	letterDead     = 'd'
)

// A letterSource has one letter for the state of each delivery. The first one has tag 1.
type letterSource struct {
	source
	states []byte
}

func (s *letterSource) DeliveryState(tag uint64) (unacked, awaitingAck bool) {
	state := s.states[tag-1]
	return state == letterWaiting || state == letterHeld, state == letterWaiting
}

func (s *letterSource) Settle(sets []*AckSet, ref Ref, how queue.Settlement) ([]*AckSet, error) {
	next := byte(letterAcked)
	switch {
	case how.Tx != 0:
		next = letterHeld
	case how.Reject != "":
		next = letterDead
	case how.Requeue:
		next = letterRequeued
	}
	first := ref.Tag
	if ref.UpTo {
		first = max(ref.From, 1)
	}
	for tag := first; tag <= ref.Tag; tag++ {
		if s.states[tag-1] == letterWaiting {
			s.states[tag-1] = next
			sets = append(sets, &AckSet{Messages: make([]*queue.Message, 1)})
		}
	}
	return sets, nil
}

// A guardTest is a subscription with five deliveries.
type guardTest struct {
	Control
	*letterSource
	sets []*AckSet // the acknowledgements of the current transaction
}

// A guardStep is an action of a client.
type guardStep func(*guardTest) error

func tagRange(from, to uint64) Ref { return Ref{UpTo: true, From: from, Tag: to} }

func ackStep(ref Ref) guardStep {
	return func(g *guardTest) error {
		_, err := g.SettleAck(nil, ref)
		return err
	}
}

func holdStep(ref Ref) guardStep {
	return func(g *guardTest) (err error) {
		g.sets, err = g.SettleGuarded(g.sets, ref, queue.Settlement{Tx: 1})
		return err
	}
}

func rejectStep(ref Ref, cause string) guardStep {
	return func(g *guardTest) error { return g.RejectGuarded(ref, cause) }
}

// rollbackStep rolls back a transaction with the deliveries up to a tag.
func rollbackStep(action RollbackAction, tag uint64) guardStep {
	return func(g *guardTest) error {
		g.RecordRollback(action, tag)
		next := byte(letterWaiting)
		if action == ActionRequeue {
			next = letterRequeued
		}
		copy(g.states, bytes.ReplaceAll(g.states[:tag], []byte{letterHeld}, []byte{next}))
		g.sets = nil
		return nil
	}
}

// nextTransaction starts a transaction while the previous one still holds its messages.
func nextTransaction(g *guardTest) error {
	g.sets = nil
	return nil
}

func TestAckAfterARollbackCoversOnlyProcessedMessages(t *testing.T) {
	type steps = []guardStep
	ack := func(from, to uint64) guardStep { return ackStep(tagRange(from, to)) }
	hold := func(from, to uint64) guardStep { return holdStep(tagRange(from, to)) }
	unnoticed := func(tag uint64) guardStep { return rollbackStep(ActionGuard, tag) }
	noticed := func(tag uint64) guardStep { return rollbackStep(ActionRestore, tag) }
	requeue := func(tag uint64) guardStep { return rollbackStep(ActionRequeue, tag) }
	expire := func(tag uint64) guardStep { return rejectStep(Ref{Tag: tag}, queue.Expired) }
	const refused = "refused" // the last step fails, so that the transaction fails
	for name, test := range map[string]struct {
		steps steps
		// The final states, without and with SubscribeOptions.ClientRedelivers.
		plain, redelivering string
	}{
		"individual ack":         {steps{unnoticed(2), ackStep(Ref{Tag: 4})}, "...a.", "...a."},
		"up to the guard":        {steps{unnoticed(2), ack(1, 2)}, "aa...", "aa..."},
		"past the guard":         {steps{unnoticed(2), ack(1, 4)}, "rraa.", "rraa."},
		"transaction past it":    {steps{unnoticed(2), hold(1, 4)}, "rrhh.", refused},
		"part of the guard":      {steps{unnoticed(3), ack(1, 1), ack(2, 5)}, "arraa", "aaaaa"},
		"range after the guard":  {steps{unnoticed(2), ack(3, 4), ack(1, 5)}, "rraaa", "rraaa"},
		"noticed later":          {steps{unnoticed(2), noticed(2), ack(1, 4)}, "aaaa.", "aaaa."},
		"other rollback noticed": {steps{unnoticed(3), noticed(2), ack(1, 4)}, "rrra.", "rrra."},
		"proof ends the guard":   {steps{unnoticed(2), hold(1, 2), hold(3, 4), noticed(4), ack(1, 4)}, "aaaa.", "aaaa."},
		"expiry is no proof":     {steps{unnoticed(3), expire(1), rejectStep(Ref{Tag: 5}, "bad"), ack(1, 2)}, "dr..d", "dr..d"},

		"retry of a held message":     {steps{hold(1, 1), noticed(0), hold(1, 3)}, refused, refused},
		"ack from a held message":     {steps{hold(1, 1), noticed(0), ack(1, 3)}, "haa..", "haa.."},
		"reject from a held message":  {steps{hold(1, 1), noticed(0), rejectStep(tagRange(1, 3), "bad")}, "hrr..", "hrr.."},
		"retry of an expired message": {steps{noticed(2), expire(1), hold(1, 2)}, "dh...", "dh..."},
		"retry of a requeued message": {steps{hold(1, 2), requeue(2), noticed(4), expire(3), hold(2, 4)}, refused, refused},

		"ends at a foreign message": {steps{hold(2, 2), nextTransaction, hold(1, 2)}, "hh...", refused},
		"ends at its own message":   {steps{hold(2, 2), hold(1, 2)}, "hh...", "hh..."},
		"ends at an acked message":  {steps{ack(2, 2), hold(1, 2)}, "ha...", "ha..."},
	} {
		t.Run(name, func(t *testing.T) {
			for redelivers, want := range map[bool]string{false: test.plain, true: test.redelivering} {
				from := &letterSource{states: []byte(".....")}
				sub := &Subscription{from: from, mode: Individual, options: &SubscribeOptions{ClientRedelivers: redelivers}}
				g := &guardTest{Control: ControlOf(sub), letterSource: from}
				var err error
				for _, step := range test.steps {
					require.NoError(t, err)
					err = step(g)
				}
				if want == refused {
					require.ErrorIs(t, err, queue.ErrUnknown, "redelivers: %t", redelivers)
					continue
				}
				require.NoError(t, err, "redelivers: %t", redelivers)
				require.Equal(t, want, string(from.states), "redelivers: %t", redelivers)
			}
		})
	}
}

func TestOnlySeveralDeliveriesAreARange(t *testing.T) {
	require.True(t, IsRange(tagRange(1, 2)))
	require.False(t, IsRange(tagRange(2, 2)))
	require.False(t, IsRange(Ref{Tag: 2}))
}
