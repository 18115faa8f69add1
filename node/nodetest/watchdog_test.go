package nodetest_test

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"baton/node"
	"baton/node/admin/events"
	"baton/node/internal/watchdog"
	"baton/node/nodetest"
)

// The watchdog process of this test binary always exits as unavailable; see TestMain.
func TestUnavailableWatchdogLogsAWarning(t *testing.T) {
	var warnings events.Lines
	c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
		cfg.Watchdog = true
		cfg.Logger = slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
	}})
	c.Until("the leader warns", func() string {
		for _, line := range warnings.After(0) {
			if strings.Contains(line.Text, "watchdog unavailable") {
				return ""
			}
		}
		return "no warning about the watchdog"
	})
}

func TestMain(m *testing.M) {
	if watchdog.IsWatchdogProcess(os.Args) {
		os.Exit(watchdog.ExitUnavailable)
	}
	os.Exit(m.Run())
}
