package groupcommit_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/internal/groupcommit"
)

var now = time.Unix(0, 0)

// burst adds n proposals without committing any. It returns "." for each delayed proposal and "|"
// for each proposal that completes a group.
func burst(g *groupcommit.Group, n, size int) (picture string) {
	for i := range n {
		if g.Add(size, i+1, now) {
			picture += "."
		} else {
			picture += "|"
		}
	}
	return picture
}

// warmedUp returns an empty group that has seen the given number of outstanding proposals.
func warmedUp(outstanding int) *groupcommit.Group {
	g := new(groupcommit.Group)
	for g.Add(100, outstanding, now) {
	}
	return g
}

func TestAddDelaysUntilGroupIsFull(t *testing.T) {
	for name, c := range map[string]struct {
		size int
		want string
	}{
		"one producer is not delayed":     {100, "|"},
		"seven producers are not delayed": {100, "|||||||"},
		"sixteen producers form a group":  {100, "...............|"},
		"bytes fill a group too":          {10 << 10, "...|...|...|...|"},
		"large proposals are not delayed": {64 << 10, "||||||||||"},
	} {
		g := warmedUp(len(c.want))
		for range 20 {
			require.Equal(t, c.want, burst(g, len(c.want), c.size), name)
			require.Zero(t, g.Len(), name)
		}
	}
}

func TestLastActiveProducerIsDelayedOnlyOnce(t *testing.T) {
	g := warmedUp(1000)
	require.True(t, g.Add(100, 1, now))
	g.Expire(1)
	for range 100 {
		require.False(t, g.Add(100, 1, now))
	}
}

// Producers that all wait for the slowest one leave a group unfilled, unless their number matches
// the group size.
func TestFailedWaitsBackOff(t *testing.T) {
	for n := 1; n <= 64; n++ {
		g, expired := new(groupcommit.Group), 0
		for range 1000 {
			burst(g, n, 100)
			if g.Len() > 0 {
				g.Expire(g.Len())
				expired++
			}
		}
		require.Less(t, expired, 100, "of 1000 bursts of %d", n)
	}
}

func TestLargeProposalsDisableDelay(t *testing.T) {
	g := warmedUp(16)
	require.False(t, g.Add(64<<10, 16, now))
	require.Equal(t, "||||||||........", burst(g, 16, 100))
}

func TestStaggeredProducersFormTwoGroups(t *testing.T) {
	g := warmedUp(16)
	for range 2 {
		burst(g, 12, 100)
		g.Expire(16)
	}
	for range 4 {
		require.Equal(t, ".......|.......|", burst(g, 16, 100))
	}
	require.Equal(t, "...............|", burst(g, 16, 100), "then it is tried again")
}

func TestSlowProducerDoesNotDelayOthers(t *testing.T) {
	for late, want := range map[time.Duration]string{200 * time.Microsecond: "........", time.Millisecond: ".......|"} {
		g := warmedUp(16)
		g.Committed(300 * time.Microsecond)
		for range 2 {
			burst(g, 15, 100)
			require.False(t, g.Add(100, 16, now.Add(late)))
		}
		require.Equal(t, want, burst(g, 8, 100), "the last one is %v late", late)
	}
}

func TestDeferrableProposalSharesTheNextWrite(t *testing.T) {
	g := new(groupcommit.Group)
	require.False(t, g.AddDeferrable(100, 1, now), "no send has preceded it")
	for range 100 {
		require.False(t, g.Add(100, g.Len()+1, now))
		require.Zero(t, g.Len())
		require.True(t, g.AddDeferrable(100, 1, now.Add(groupcommit.MaxDelay)))
	}
	require.False(t, g.AddDeferrable(32<<10, 2, now), "the group is full")
	require.False(t, g.AddDeferrable(100, 1, now.Add(2*groupcommit.MaxDelay)), "sends are not frequent")
}

func TestDeferredProposalsDoNotDelayASingleProducer(t *testing.T) {
	for acks := range 20 {
		g := new(groupcommit.Group)
		for range 20 {
			require.False(t, g.Add(100, g.Len()+1, now), "after %d deferrable proposals", acks)
			for range acks {
				g.AddDeferrable(100, g.Len()+1, now)
			}
		}
	}
}

// A client that closes its consumer before each send waits for the commit of its acknowledgement.
func TestExpiredDeferralsSuspendOnlyDeferrals(t *testing.T) {
	g := new(groupcommit.Group)
	expired := 0
	for range 1000 {
		g.Add(100, 1, now)
		if g.AddDeferrable(100, 1, now) {
			g.Expire(1)
			expired++
		}
	}
	require.Positive(t, expired)
	require.Less(t, expired, 10)

	require.True(t, g.Add(100, 16, now), "group commit is suspended")
	require.Equal(t, "..............|", burst(g, 15, 100))
}
