package stall_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/stall"
	"baton/store/record"
)

// waiting returns a leader whose last 4,000 bytes no follower has received.
func waiting() stall.Observation {
	return stall.Observation{
		Commit:   1000,
		Flush:    5000,
		Append:   5000,
		Required: 1,
		Followers: []stall.Follower{
			{Node: "n2", Sent: 5000, Received: 1000, Flushed: 1000},
			{Node: "n3", Sent: 5000, Received: 1000, Flushed: 1000},
		},
	}
}

func TestObserve(t *testing.T) {
	const seconds = 20
	for name, c := range map[string]struct {
		change func(o *stall.Observation, second record.Position)
		want   time.Duration
	}{
		"idle leader":         {func(o *stall.Observation, _ record.Position) { o.Commit = o.Append }, 0},
		"nothing is received": {func(*stall.Observation, record.Position) {}, 20 * time.Second},
		"commits are slow":    {func(o *stall.Observation, second record.Position) { o.Commit += second / 3 }, 2 * time.Second},
		"followers reconnect": {func(o *stall.Observation, second record.Position) {
			if second%2 == 1 {
				o.Followers = []stall.Follower{{Node: "n2"}}
			}
		}, 20 * time.Second},
		"only the leader's log grows": {func(o *stall.Observation, second record.Position) {
			o.Append += second
			o.Flush += second
		}, 20 * time.Second},
		"a needed follower catches up": {func(o *stall.Observation, second record.Position) {
			o.Followers = []stall.Follower{{Node: "n3", Received: 1 + second}}
		}, 0},
		"a needed follower receives a snapshot": {func(o *stall.Observation, second record.Position) {
			o.Followers = o.Followers[:1]
			if second > 0 {
				o.Followers[0] = stall.Follower{Node: "n2", Received: second, Snapshot: true}
			}
		}, 0},
		"another follower catches up": {func(o *stall.Observation, second record.Position) {
			o.Followers[1].Received = 1 + second
		}, 20 * time.Second},
		"the leader writes 48 MiB": {func(o *stall.Observation, _ record.Position) {
			o.Append = o.Flush + 48<<20
		}, 8 * time.Second},
		"a follower receives 48 MiB": {func(o *stall.Observation, _ record.Position) {
			o.Followers[0].Sent = 1000 + 48<<20
		}, 8 * time.Second},
		"a client gets no receipt": {func(o *stall.Observation, _ record.Position) {
			o.Commit = o.Append
			o.ClientWaits = true
		}, 20 * time.Second},
		"48 MiB wait for space in the log": {func(o *stall.Observation, _ record.Position) {
			o.Commit = o.Append
			o.Proposed = 48 << 20
			o.ClientWaits = true
		}, 8 * time.Second},
		"only background work is committed": {func(o *stall.Observation, second record.Position) {
			o.Append += second
			o.Commit = o.Append
			o.ClientWaits = true
		}, 20 * time.Second},
		"clients get receipts": {func(o *stall.Observation, second record.Position) {
			o.Commit = o.Append
			o.ClientWaits = true
			o.ClientProgress = uint64(second)
		}, 0},
		"a client has waited for a catch-up": {func(o *stall.Observation, second record.Position) {
			o.Followers[0].Received += second
			o.ClientWaits = true
			if second == seconds {
				o.Commit = o.Append
			}
		}, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			d := stall.NewDetector(time.Second)
			var got time.Duration
			for second := range record.Position(seconds + 1) {
				o := waiting()
				c.change(&o, second)
				got = d.Observe(time.Unix(int64(second), 0), o, true)
			}
			require.Equal(t, c.want, got.Round(time.Second))
		})
	}
}

func TestPausesAndOutagesDoNotCount(t *testing.T) {
	d := stall.NewDetector(time.Second)
	d.Observe(time.Unix(0, 0), waiting(), true)
	require.Zero(t, d.Observe(time.Unix(1, 0), waiting(), false), "no other node could take over")
	require.Equal(t, 2*time.Second, d.Observe(time.Unix(3600, 0), waiting(), true).Round(time.Second), "the process was paused")
}

func TestLimit(t *testing.T) {
	for stalls, want := range []time.Duration{4, 4, 8, 16, 32, 32} {
		require.Equal(t, want*time.Second, stall.Limit(time.Second, stalls))
	}
	require.Equal(t, 10*time.Second, stall.Limit(5*time.Second, 0))
}
