package data

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

// writingLeader feeds the statuses of a leader to a writeLog, four times per second.
type writingLeader struct {
	log    writeLog
	status adminapi.Status
	now    time.Time
}

var writesStart = time.Date(2026, 5, 14, 12, 0, 0, 0, time.UTC)

func newWritingLeader() *writingLeader {
	l := &writingLeader{now: writesStart}
	l.status = adminapi.Status{Role: adminapi.RoleLeader, State: adminapi.StateServing, Epoch: 1}
	l.status.Positions.Append = 1000
	l.commit(0)
	return l
}

// commit commits and applies the whole log, which adds a number of messages.
func (l *writingLeader) commit(messages uint64) {
	p := &l.status.Positions
	p.Commit = p.Append
	p.Applied = p.Append
	l.status.Counters.Enqueued += messages
}

// poll observes the status a number of times. Before each time, it calls change unless that is nil.
func (l *writingLeader) poll(times int, change func()) {
	for range times {
		if change != nil {
			change()
		}
		l.log.observe(&l.status, l.now)
		l.now = l.now.Add(250 * time.Millisecond)
	}
}

// send writes and commits one message of 100 bytes.
func (l *writingLeader) send() {
	l.status.Positions.Append += 100
	l.commit(1)
}

// elect starts the next epoch at a position. Its first record has 10 bytes.
func (l *writingLeader) elect(start uint64) {
	l.status.Epoch++
	l.status.Epochs = append(l.status.Epochs, adminapi.EpochStart{Epoch: l.status.Epoch, Start: start})
	l.status.Positions.Append = start + 10
	l.commit(0)
}

func writeSecond(second int, from, to, messages uint64) WriteSecond {
	return WriteSecond{At: writesStart.Add(time.Duration(second) * time.Second), From: from, To: to, Messages: messages}
}

func TestOnlyEndedSecondsWithTrafficAreKept(t *testing.T) {
	l := newWritingLeader()
	l.poll(4, nil)
	l.poll(4, l.send)
	require.Empty(t, l.log.seconds, "the second has not ended")
	l.poll(4, nil)
	l.elect(1400)
	l.poll(4, nil)
	l.status.Positions.Append += 30
	l.status.Counters.Acked++
	l.commit(0)
	l.poll(8, nil)
	require.Equal(t, []WriteSecond{writeSecond(1, 1000, 1400, 4), writeSecond(4, 1410, 1440, 0)}, l.log.seconds)
}

func TestBlockedWritesKeepTheirSecond(t *testing.T) {
	l := newWritingLeader()
	l.status.Positions.Append += 300
	l.poll(12, nil)
	published := l.log.seconds
	l.commit(3)
	l.poll(8, nil)
	require.Equal(t, []WriteSecond{writeSecond(0, 1000, 1300, 3)}, l.log.seconds)
	require.Equal(t, []WriteSecond{writeSecond(0, 1000, 1300, 0)}, published, "a snapshot must not change")
}

func TestNewLeaderRemovesTheWritesThatItLacks(t *testing.T) {
	l := newWritingLeader()
	l.poll(12, func() { l.status.Positions.Append += 100 })
	old := l.status
	l.elect(1250)
	l.poll(4, nil)
	l.log.observe(&old, l.now)
	require.Equal(t, []WriteSecond{writeSecond(0, 1000, 1250, 0)}, l.log.seconds)
	require.EqualValues(t, 1260, l.log.commit, "the status of a replaced leader is ignored")
}

func TestNumberOfSecondsIsBounded(t *testing.T) {
	l := newWritingLeader()
	l.poll(8*writeSecondsMax, l.send)
	require.Len(t, l.log.seconds, writeSecondsMax)
	require.Equal(t, l.log.current.From, l.log.seconds[writeSecondsMax-1].To)
}

func TestOneSlowRoundTripIsHidden(t *testing.T) {
	var roundTrip lowestPerSecond
	var shown []float64
	for i, ms := range []float64{0, 2, 300, 3, 400, 410, 405, 420, 2} {
		shown = append(shown, roundTrip.observe(writesStart.Add(time.Duration(i)*250*time.Millisecond), ms))
	}
	require.Equal(t, []float64{0, 2, 2, 2, 2, 2, 2, 2, 400}, shown)
}

func TestAcknowledgementOutlivesTheLeadership(t *testing.T) {
	s, err := New(Config{Nodes: []Endpoint{{Admin: "a"}}})
	require.NoError(t, err)
	for _, id := range []string{"n1", "n2"} {
		s.mu.pollers[id] = newPoller(s, Endpoint{ID: id, Admin: id + ":1"})
	}
	report := func(role string, epoch uint64, followers ...adminapi.Follower) {
		s.mu.pollers["n1"].recordStatus(adminapi.Status{Node: "n1", Role: role, Epoch: epoch, Followers: followers})
	}
	report(adminapi.RoleLeader, 2, adminapi.Follower{Node: "n2", Flushed: 900})
	report(adminapi.RoleElecting, 2)
	report(adminapi.RoleLeader, 3, adminapi.Follower{Node: "n2"})
	require.Equal(t, Acknowledgement{Epoch: 2, Flushed: 900}, s.Snapshot().NodeByID("n2").Acknowledged)
}
