package load

import (
	"context"
	"sync/atomic"
	"time"

	"baton/node/pkg/sleep"
)

// Schedule of the periodic pause; see Config.PauseLastQueue.
const (
	pauseEvery = 25 * time.Second
	// pauseTime is well below the 30 s after which the leader reports a stalled consumer.
	pauseTime = 15 * time.Second
	// maxPauseBytes shortens the pause under a heavy load. It is the limit of the bodies that accumulate.
	maxPauseBytes = 1 << 20
	// drainFactor is the rate of the consumers after a pause, as a multiple of the send rate.
	drainFactor = 3
)

// pauser pauses the consumers of one queue periodically, and paces them while they drain the backlog.
type pauser struct {
	began    time.Time
	share    float64 // the queue's fraction of the total send rate
	bodySize int
	handled  atomic.Int64 // messages that have waited since the current pause began
}

// delay returns how long a consumer must hold a message that arrives at the given time. The rate is
// the total number of messages sent per second.
// Each call counts one message, so that the backlog drains at drainFactor times the send rate.
func (p *pauser) delay(now time.Time, rate float64) time.Duration {
	ownRate := rate * p.share
	if ownRate <= 0 {
		return 0
	}
	seconds := func(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
	bytesPerSecond := ownRate * float64(p.bodySize)

	// The following times count from the start of the latest pause.
	elapsed := now.Sub(p.began) % pauseEvery
	pauseEnd := seconds(min(pauseTime.Seconds(), maxPauseBytes/bytesPerSecond))
	drainEnd := pauseEnd + pauseEnd/(drainFactor-1) // the backlog shrinks at drainFactor-1 times the send rate
	if elapsed >= drainEnd {
		p.handled.Store(0)
		return 0
	}
	earlier := p.handled.Add(1) - 1 // messages handled since the pause began
	drainRate := drainFactor * ownRate
	due := pauseEnd + seconds(float64(earlier)/drainRate)
	return max(0, min(due, drainEnd)-elapsed)
}

// pausesPeriodically reports whether the periodic pause applies. It does not apply during a fault of the load,
// whose backlog would be mistaken for that of the pause.
func (l *Load) pausesPeriodically() bool {
	return l.pauser != nil && !l.SpeedChanged() && !l.ConsumersPaused()
}

// PausedQueue returns the name of the queue whose consumers are pausing or draining the backlog of a
// pause, or "". See Config.PauseLastQueue.
func (l *Load) PausedQueue() string {
	if !l.pausesPeriodically() || l.pauser.handled.Load() == 0 {
		return ""
	}
	return l.lastQueue()
}

func (l *Load) lastQueue() string { return l.cfg.Queues[len(l.cfg.Queues)-1] }

// waitForPause blocks a consumer of the given queue during the periodic pause. Drain and Close end the
// wait.
func (l *Load) waitForPause(ctx context.Context, dest string) {
	if l.pausesPeriodically() && dest == "/queue/"+l.lastQueue() {
		sleep.For(ctx, l.pauser.delay(time.Now(), l.Rate()))
	}
}
