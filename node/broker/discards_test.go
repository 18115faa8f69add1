package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
)

func requireDiscarded(t *testing.T, b *broker.Broker, sends int, atLeast bool) {
	t.Helper()
	synctest.Wait()
	got := b.Stats().Discarded
	require.Equal(t, sends, got.Sends)
	require.Equal(t, atLeast, got.AtLeast)
}

// The excess does not apply to a full disk.
func TestDiscardedSendsAreCountedForAnHour(t *testing.T) {
	for name, send := range unansweredSends {
		t.Run(name, func(t *testing.T) {
			withFullDisk(t, func(f *fullDisk) {
				for range 3 {
					script := attach(f, f.b)
					require.NoError(f, send(script.sess))
					require.NoError(f, script.sess.Close(false))
				}
				requireDiscarded(t, f.b, 3, false)
				synctest.Sleep(time.Hour)
				requireDiscarded(t, f.b, 0, false)
			}, noWaitingMemory)
		})
	}
}

func TestUnreadInputMakesTheCountALowerBound(t *testing.T) {
	withFullDisk(t, func(f *fullDisk) {
		script := attach(f, f.b)
		require.NoError(f, unansweredSends["send"](script.sess))
		time.AfterFunc(time.Second, func() {
			require.Equal(f, 1, f.b.Stats().PausedReaders)
			script.sess.Disconnect()
		})
		require.ErrorIs(f, script.awaitRoom(), broker.ErrClosed)
		require.NoError(f, script.sess.Close(true))
		requireDiscarded(t, f.b, 1, true)
	}, noWaitingMemory)
}

func TestRefusalWithAReceiptIsNotCountedAsDiscarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, limited(policy.Limits{Messages: 1, Wait: time.Second}))
		p := attach(t, b)
		p.send(t, "q", "fills the queue")
		p.send(t, "q", "has a receipt")
		p.sendMany(queueNamed("q"), 2, 10)
		synctest.Sleep(time.Minute)
		requireDiscarded(t, b, 2, false)
	})
}

func TestNewLeaderCountsTheSendsThatWaited(t *testing.T) {
	forEachFullLimit(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		attach(t, b).sendMany(queueNamed("q"), 7, 10)
		synctest.Sleep(time.Second)
		for range 3 { // each later leader has the same count
			b.Close()
			b = log.Broker(t)
			requireDiscarded(t, b, 7, true)
			synctest.Sleep(time.Second)
		}
	})
}

func TestNewLeaderDoesNotCountStoredSends(t *testing.T) {
	forEachFullLimit(t, func(t *testing.T, log *brokertest.Log, b *broker.Broker) {
		attach(t, b).sendMany(queueNamed("q"), 2, 10)
		synctest.Sleep(time.Second)
		purge(t, b, "q")
		synctest.Wait()
		b.Close()
		requireDiscarded(t, log.Broker(t), 0, false)
		require.Empty(t, log.Notes())
	})
}

func TestSendThatTheLogRefusesIsCountedOnce(t *testing.T) {
	t.Run("with a time limit", func(t *testing.T) {
		withFullDisk(t, func(f *fullDisk) {
			f.free()
			f.log.FailProposals(broker.ErrDiskFull)
			attach(f, f.b).sendMany(queueNamed("q"), 2, 10)
			requireDiscarded(t, f.b, 2, false)
		}, limited(policy.Limits{Wait: time.Minute}))
	})
	t.Run("after a wait in the list", func(t *testing.T) {
		withFullDisk(t, func(f *fullDisk) {
			attach(f, f.b).sendMany(queueNamed("q"), 2, 1000)
			f.log.FailProposals(broker.ErrBusy)
			f.isFull.Store(false)
			f.b.CheckDisk()
			f.requireWaits(2)
			requireDiscarded(t, f.b, 0, false)
		})
	})
}

func TestNewLeaderKnowsThatSomeWaitingSendsWereStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, limited(policy.Limits{Messages: 3, Wait: policy.Unlimited}))
		attach(t, b).sendMany(queueNamed("q"), 10, 10)
		synctest.Sleep(time.Second)
		purge(t, b, "q")
		synctest.Wait()
		stored := row(b, "q").Enqueued
		b.Close()
		requireDiscarded(t, log.Broker(t), 10-int(stored), true)
	})
}

func TestNewLeaderCountsTheSendsThatWaitedAtALogWithOnlyItsReserve(t *testing.T) {
	withFullDisk(t, func(f *fullDisk) {
		f.log.AcceptOnlyUrgent(true)
		before := len(f.log.Raw())
		script := attach(f, f.b)
		for range 100 {
			script.sendMany(queueNamed("q"), 1, 10)
			synctest.Sleep(5 * time.Second)
		}
		require.Len(f, f.log.Raw()[before:], 6, "each note uses the reserve, so the count must double between two")
		for range 3 { // each later leader has the same count
			f.b.Close()
			f.b = f.log.Broker(f.T)
			requireDiscarded(f.T, f.b, 63, true)
			synctest.Sleep(5 * time.Second)
		}
		require.Len(f, f.log.Raw()[before:], 6, "a leader change uses no reserve")
	})
}

func TestNoteInTheReserveEndsWhenTheDiskHasSpace(t *testing.T) {
	withFullDisk(t, func(f *fullDisk) {
		f.log.AcceptOnlyUrgent(true)
		before := len(f.log.Notes())
		attach(f, f.b).sendMany(queueNamed("q"), 2, 10)
		synctest.Sleep(5 * time.Second)
		require.Len(f, f.log.Notes(), before+1)

		f.log.AcceptOnlyUrgent(false)
		f.free()
		synctest.Sleep(5 * time.Second)
		require.Len(f, f.log.Notes(), before)
		f.b.Close()
		requireDiscarded(f.T, f.log.Broker(f.T), 0, false)
	})
}
