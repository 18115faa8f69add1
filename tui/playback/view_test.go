package playback

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/data"
	"baton/tui/page"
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
func TestEachActionHasItsOwnTime(t *testing.T) {
	s := tuitest.TwoFailovers()
	r := s.LastFailover()
	r.Fault = r.Detected.Add(-3 * time.Second)
	r.Cause = "kill n1, kill n3"
	r.Compound = true
	o := s.LastOutage()
	o.Cause = r.Cause
	o.Duration = r.Promoted.Sub(r.Fault)
	s.Events = []adminapi.Event{
		data.NewActionEvent(r.Fault, "n1", "kill n1"),
		data.NewActionEvent(r.Fault.Add(time.Second), "n3", "kill n3"),
		data.NewActionEvent(r.Fault.Add(2*time.Second), "n1", "start n1"),
		{At: r.Detected, Node: "n1", Kind: adminapi.KindSuspected},
	}
	require.Equal(t, []page.ReplayStep{
		{Since: "+0.0 ms", Text: "kill n1. No follower has detected the fault yet."},
		{Since: "+1.00 s", Text: "kill n3."},
		{Since: "+2.00 s", Text: "start n1."},
		{Since: "+3.00 s", Text: "n1 no longer leads, and asks for an election."},
	}, explainPhases(s, r)[1:5])
}
