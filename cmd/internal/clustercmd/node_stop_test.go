package clustercmd

import (
	"io"
	"net/http"
	"testing"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
)

func TestNoNodeStopsWithoutConsent(t *testing.T) {
	n := startNode(t)
	n.proxy.HandleFunc("POST /", func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("dry_run") {
			t.Errorf("unexpected request for %s", r.URL)
		}
		_, _ = io.WriteString(w, "{}")
	})
	for _, newCommand := range []func() *cobra.Command{StopCommand, KillCommand, RestartCommand} {
		requireNoConsent(t, newCommand, "n1 --force"+n.endpoint, true)
		run(t, newCommand(), "n9 --yes --force"+n.endpoint, cli.ExitFailure, "unknown node")
	}
}
