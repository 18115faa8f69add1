package tui

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/tui/data"
	"baton/tui/style"
	"baton/tui/tuitest"
)

// troubleColor matches text in yellow or red.
var troubleColor = regexp.MustCompile("\x1b\\[(?:[0-9]+;)*3[13]m[^\x1b]*")

// underLoad makes the followers of a healthy cluster trail the commit position, as they do under traffic.
func underLoad(s *data.Snapshot, behind uint64) *data.Snapshot {
	leader := &s.LeaderNode().Status
	seconds := float64(behind) / 1e7
	for i := range leader.Followers {
		f := &leader.Followers[i]
		f.Flushed = leader.Positions.Commit - behind
		f.LagBytes = &behind
		f.LagSeconds = &seconds
	}
	s.Derive()
	return s
}

func TestHealthyClusterHasNoTroubleColors(t *testing.T) {
	afterFailovers := tuitest.MustState("healthy")
	afterFailovers.Failovers = tuitest.MustState("two-failovers").Failovers
	afterFailovers.Outages = tuitest.MustState("two-failovers").Outages
	afterFailovers.History = afterFailovers.History[len(afterFailovers.History)-1:] // the timeline marks a failover in red
	afterFailovers.Derive()
	for state, snap := range map[string]*data.Snapshot{
		"healthy":         tuitest.MustState("healthy"),
		"one node":        tuitest.MustState("one-node"),
		"heavy load":      underLoad(tuitest.MustState("healthy"), 200<<10),
		"after failovers": afterFailovers,
	} {
		require.Equal(t, data.HealthHealthy, snap.Health, state)
		forEachView(t, configFor(style.New(style.Colour, false, false), snap), snap, func(name string, m *Model) {
			if name == "logs" { // log lines keep their levels
				return
			}
			for _, size := range [][2]int{{80, 24}, {140, 40}, {200, 55}} {
				m.setSize(size[0], size[1])
				for _, key := range []string{"ctrl+l", "x", "?", ":"} {
					press(m, key)
					assert.Empty(t, troubleColor.FindAllString(m.View(), 3), "%s: %s at %v after %s", state, name, size, key)
					m.ctx.Dialogs.Clear()
				}
			}
		})
	}
}

func TestReplicationScreenHidesNormalLag(t *testing.T) {
	lagLines := func(behind uint64) (lines []string) {
		snap := underLoad(tuitest.MustState("healthy"), behind)
		view := startModel(configFor(plain(), snap), snap, 140, 40, "3").View()
		positions := regexp.MustCompile(`\d+( \d{3})+`)
		return strings.Split(positions.ReplaceAllString(view, "position"), "\n")
	}
	require.Equal(t, lagLines(0), lagLines(5000))
}
