package pace_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/internal/pace"
	"baton/store/record"
)

const (
	mb     = 1e6
	step   = time.Millisecond
	window = 8 << 20
	chunk  = 512 << 10
)

// follower is a simulated follower. Rates are in bytes per second.
type follower struct {
	link        float64 // highest copy rate
	sent, acked float64
	stream      pace.Stream
	trend       pace.Trend
	inSyncAfter time.Duration
}

// cluster simulates a leader in steps of one millisecond.
type cluster struct {
	alone     float64 // producers' rate without a copy in flight
	beside    float64 // producers' rate while a copy is in flight
	displaces float64 // bytes of copy capacity that each appended byte takes, as on a shared disk
	batch     int
	burst     float64 // producers' window: bytes that they append at once after a delay
	followers []*follower

	pacer   pace.Pacer
	elapsed time.Duration
	end     float64
	queued  float64 // part of the window that waits for admission
	delayed int     // steps in which admission control delayed the producers
}

// newCluster returns a cluster with one follower per link. Each follower is 1 GB behind.
func newCluster(alone, beside float64, links ...float64) *cluster {
	c := &cluster{alone: alone, beside: beside, batch: 64 << 10, end: 1000 * mb}
	for _, link := range links {
		c.followers = append(c.followers, &follower{link: link})
	}
	return c
}

// run simulates until all followers are in sync, for at most d. It returns the producers' rate as a
// fraction of their rate without a catch-up.
func (c *cluster) run(d time.Duration) (share float64) {
	began, before := c.elapsed, c.end
	for c.delayed = 0; c.elapsed-began < d && c.step(); {
	}
	return (c.end - before) / (c.elapsed - began).Seconds() / c.alone
}

// step advances the time and reports whether a follower is behind.
func (c *cluster) step() (behind bool) {
	c.elapsed += step
	now := time.Unix(0, 0).Add(c.elapsed)
	rate := c.alone
	throttle := false
	for _, f := range c.followers {
		if f.inSyncAfter != 0 {
			continue
		}
		for c.pacer.Next(&f.stream, int(f.sent-f.acked), c.alone > 0, now) == pace.Send &&
			f.sent-f.acked < window && f.sent+chunk <= c.end {
			f.stream.Sent(chunk)
			f.sent += chunk
		}
		if f.sent > f.acked {
			rate = c.beside
		}
		f.trend.Observe(record.Position(f.acked), record.Position(c.end), c.pacer.Floor(), now)
		behind, throttle = true, throttle || f.trend.Throttle()
	}
	if throttle && !c.pacer.Admit(c.batch, now) {
		c.queued = min(c.burst, c.queued+rate*step.Seconds())
		rate = 0
		c.delayed++
	} else {
		extra := min(c.queued, 512<<10)
		c.queued -= extra
		rate += extra / step.Seconds()
	}
	c.end += rate * step.Seconds()
	c.pacer.Appended(int(rate * step.Seconds()))
	for _, f := range c.followers {
		f.acked = min(f.sent, f.acked+max(0, f.link-c.displaces*rate)*step.Seconds())
		if f.inSyncAfter == 0 && c.end-f.acked < window {
			f.inSyncAfter = c.elapsed
		}
	}
	return behind
}

func TestFollowersCatchUpUnderFullLoad(t *testing.T) {
	sharedDisk := newCluster(100*mb, 100*mb, 250*mb)
	sharedDisk.displaces = 2
	for name, c := range map[string]*cluster{
		"the copy does not slow producers":      newCluster(100*mb, 100*mb, 250*mb),
		"the copy slows producers":              newCluster(100*mb, 40*mb, 200*mb),
		"the copy stops producers":              newCluster(100*mb, 0, 250*mb),
		"the link is slower than the producers": newCluster(100*mb, 100*mb, 95*mb),
		"producers slow the copy":               sharedDisk,
		"two followers":                         newCluster(100*mb, 20*mb, 200*mb, 200*mb),
	} {
		t.Run(name, func(t *testing.T) {
			require.Greater(t, c.run(90*time.Second), 0.55, "producers' share")
			for _, f := range c.followers {
				require.NotZero(t, f.inSyncAfter, "%.0f MB behind", (c.end-f.acked)/mb)
			}
		})
	}
}

func TestBurstsAfterDelaysDoNotInflateBaseline(t *testing.T) {
	for _, burst := range []float64{1 * mb, 4 * mb, 16 * mb} {
		c := newCluster(100*mb, 100*mb, 100*mb)
		c.burst = burst
		require.Greater(t, c.run(90*time.Second), 0.55, "producers' share")
		require.NotZero(t, c.followers[0].inSyncAfter, "window of %.0f MB", burst/mb)
	}
}

func TestAdmissionControlEndsAfterLoadIncrease(t *testing.T) {
	c := newCluster(20*mb, 20*mb, 19*mb)
	c.burst = 4 * mb
	c.run(10 * time.Second)
	require.Positive(t, c.delayed)
	c.alone, c.beside = 100*mb, 100*mb
	require.Greater(t, c.run(10*time.Second), 0.55, "producers' share")
}

func TestAdmissionControlExemptsLightLoads(t *testing.T) {
	synchronous := newCluster(15*mb, 15*mb, 14*mb)
	synchronous.batch = 1100
	for name, c := range map[string]*cluster{
		"synchronous producers":      synchronous,
		"light load on a slow link":  newCluster(6*mb, 6*mb, 5*mb),
		"half load on a faster link": newCluster(50*mb, 50*mb, 150*mb),
	} {
		t.Run(name, func(t *testing.T) {
			require.InDelta(t, 1, c.run(time.Minute), 0.01)
		})
	}
}

func TestCopyYieldsToLightLoad(t *testing.T) {
	c := newCluster(2*mb, 0.2*mb, 250*mb)
	require.Greater(t, c.run(time.Minute), 0.83)
	require.NotZero(t, c.followers[0].inSyncAfter)
}

func TestCopyDoesNotPauseWithoutProducers(t *testing.T) {
	c := newCluster(0, 0, 250*mb)
	c.run(time.Minute)
	require.InDelta(t, 4, c.followers[0].inSyncAfter.Seconds(), 0.05)
}

func TestSlowFollowerIsReportedAndDoesNotThrottle(t *testing.T) {
	for name, link := range map[string]float64{"stopped": 0, "slow link": 1 * mb, "link just too slow": 50 * mb} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(100*mb, 100*mb, 95*mb)
			f := c.followers[0]
			c.run(5 * time.Second)
			require.Positive(t, c.delayed)

			f.link = link
			c.run(10 * time.Second)
			require.True(t, f.trend.Estimate().Stalled)
			require.Zero(t, f.trend.Estimate().ETA)
			require.Greater(t, c.run(time.Minute), 0.95, "producers' share")

			f.link = 100 * mb // sufficient only with admission control
			require.Greater(t, c.run(10*time.Minute), 0.55, "producers' share")
			require.NotZero(t, f.inSyncAfter)
		})
	}
}

func TestFollowerOutrunByExemptProducersIsReported(t *testing.T) {
	c := newCluster(50*mb, 50*mb, 45*mb)
	c.batch = 4 << 10
	c.run(15 * time.Second)
	require.True(t, c.followers[0].trend.Estimate().Stalled)
}

func TestSlowFollowerDoesNotDelayFastFollower(t *testing.T) {
	c := newCluster(100*mb, 100*mb, 1*mb, 250*mb)
	c.run(30 * time.Second)
	require.NotZero(t, c.followers[1].inSyncAfter)
}

func TestPauseEndsAfterLoadDrops(t *testing.T) {
	c := newCluster(100*mb, 20*mb, 200*mb)
	c.run(5 * time.Second)
	c.alone, c.beside = 1*mb, 1*mb
	c.run(10 * time.Second)
	require.NotZero(t, c.followers[0].inSyncAfter)
}

func TestEstimateAccountsForLogGrowth(t *testing.T) {
	c := newCluster(100*mb, 40*mb, 200*mb)
	c.run(7 * time.Second)
	predicted := c.elapsed + c.followers[0].trend.Estimate().ETA
	c.run(90 * time.Second)
	require.InEpsilon(t, c.followers[0].inSyncAfter.Seconds(), predicted.Seconds(), 0.1)
}

func TestCopyResumesAfterLongStallAndLoadIncrease(t *testing.T) {
	c := newCluster(0.1*mb, 0.1*mb, 0) // for example, the follower's disk is full
	c.run(5 * time.Minute)
	c.alone = 20 * mb
	c.beside = 20 * mb
	c.followers[0].link = 250 * mb
	c.run(15 * time.Second)
	require.NotZero(t, c.followers[0].inSyncAfter)
}
