package node

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/events"
	"baton/repl"
)

func TestUnauthenticatedPeersAreOnlyLogged(t *testing.T) {
	var log strings.Builder
	n := &Node{cfg: Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}} // an event would panic, because n has no event ring
	for i := range 2 * events.MaxRepeatKeys {
		n.reportRefusedPeer(repl.Refusal{Node: fmt.Sprint("n", i), Text: "wrong token"})
	}
	require.Equal(t, events.MaxRepeatKeys, strings.Count(log.String(), "wrong token"))
	require.True(t, n.repeats.Allow("log corruption"), "unauthenticated peers suppressed another event")
}
