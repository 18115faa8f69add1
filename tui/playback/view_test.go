package playback

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/tui/tuitest"
)

func TestSpeedIsARoundFigure(t *testing.T) {
	for speed, want := range map[float64]string{
		0.962:     "real time",
		1:         "real time",
		1.0 / 212: "200x slower",
		0.001:     "1000x slower",
		0.04:      "25x slower",
		0.31:      "3x slower",
		30:        "30x faster",
	} {
		require.Equal(t, want, formatSpeed(speed), speed)
	}
}

// After a blackout, no node can suspect the leader until an operator has started it.
func TestRepairIsExplainedInTimeOrder(t *testing.T) {
	s := tuitest.TwoFailovers()
	r := s.LastFailover()
	r.Fault = r.Detected.Add(-2 * time.Second)
	r.Repaired = r.Fault.Add(time.Second)
	steps := explainPhases(s, r)
	require.Contains(t, steps[2].Text, "repairs")
	require.Contains(t, steps[3].Text, "suspects")
}
