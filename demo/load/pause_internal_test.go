package load

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// simulateDepth returns the depth of a queue with one paced consumer after each second.
func simulateDepth(rate float64, seconds int) (depths []int) {
	p := &pauser{began: time.Unix(1700000000, 0), share: 1, bodySize: 256}
	free := p.began // time at which the consumer can take the next message
	for handled := 0; len(depths) < seconds; handled++ {
		if sent := p.began.Add(time.Duration(float64(handled) / rate * float64(time.Second))); sent.After(free) {
			free = sent
		}
		free = free.Add(p.delay(free, rate))
		for s := len(depths) + 1; float64(s) <= free.Sub(p.began).Seconds(); s++ {
			depths = append(depths, int(float64(s)*rate)-handled)
		}
	}
	return depths[:seconds]
}

func TestPauseMakesTheDepthRiseAndDrain(t *testing.T) {
	depths := simulateDepth(150, 3600)
	for second, want := range map[int]int{2: 300, 15: 2250, 20: 750, 23: 0, 40: 2250, 48: 0, 3590: 2250, 3598: 0} {
		require.InDelta(t, want, depths[second-1], 2, "after %d s", second)
	}
	for _, depth := range simulateDepth(3000, 20) {
		require.LessOrEqual(t, depth*256, maxPauseBytes)
	}
}

func TestBacklogOfALoadFaultIsNotAttributedToThePause(t *testing.T) {
	l := &Load{
		cfg:    Config{Rate: 100, Queues: []string{"payments"}},
		pauser: &pauser{share: 1, bodySize: 256},
	}
	l.pauser.delay(l.pauser.began, l.cfg.Rate)
	for name, inject := range map[string]func(){
		"held consumers": func() { l.PauseConsumers(true) },
		"slow consumers": func() { l.SetConsumerDelay(time.Second) },
		"higher rate":    func() { l.SetRate(1000) },
	} {
		l.Reset()
		require.Equal(t, "payments", l.PausedQueue())
		inject()
		require.Empty(t, l.PausedQueue(), name)
	}
}
