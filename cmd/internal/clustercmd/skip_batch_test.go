package clustercmd

import (
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
)

func TestOnlyTheNamedBatchIsSkipped(t *testing.T) {
	n := startNode(t)
	run(t, SkipBatchCommand(), n.endpoint, cli.ExitOK, "no batch to skip")
	run(t, SkipBatchCommand(), "--position 0 --yes"+n.endpoint, cli.ExitFailure, "is not halted")

	status, err := n.admin.Status(t.Context())
	require.NoError(t, err)
	halts := []*adminapi.Halt{{Position: 0}, {Position: 4711}, nil}
	var skipped atomic.Int64
	n.proxy.HandleFunc("/v1/status", func(w http.ResponseWriter, _ *http.Request) {
		halted := status
		halted.Halt = halts[skipped.Load()]
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(halted)
	})
	refusal := run(t, SkipBatchCommand(), "--position 0 --yes"+n.endpoint, cli.ExitFailure) // the node itself is not halted
	require.NotContains(t, refusal, "skipped the batch")
	n.proxy.HandleFunc("/v1/skip", func(http.ResponseWriter, *http.Request) { skipped.Add(1) })

	requireNoConsent(t, SkipBatchCommand, "--position 0"+n.endpoint, false)
	run(t, SkipBatchCommand(), "--yes"+n.endpoint, cli.ExitOK, "cannot apply the batch", "Nothing was changed")
	run(t, SkipBatchCommand(), "--position 4711 --yes"+n.endpoint, cli.ExitFailure, "is halted at position 0")
	require.Zero(t, skipped.Load())

	run(t, SkipBatchCommand(), "--position 0 --yes"+n.endpoint, cli.ExitFailure, "skipped the batch at position 0", "4711")
	run(t, SkipBatchCommand(), n.endpoint, cli.ExitOK, "Nothing was changed")
	run(t, SkipBatchCommand(), "--position 4711 --yes"+n.endpoint, cli.ExitOK, "skipped the batch at position 4711")
	require.EqualValues(t, 2, skipped.Load())
}
