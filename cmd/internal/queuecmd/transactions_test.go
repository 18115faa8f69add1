package queuecmd

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
)

func TestTransactionIsResolvedAsConfirmed(t *testing.T) {
	n := startNode(t)
	for _, flag := range []string{"--dry-run", "--yes"} {
		n.run("transaction commit absent "+flag, cli.ExitFailure)
	}

	changes := make(chan string, 10)
	n.override("/v1/{path...}", func(w http.ResponseWriter, r *http.Request) {
		switch path, isChange := strings.CutPrefix(r.URL.Path, "/v1/transactions/"); {
		case isChange && !r.URL.Query().Has("dry_run"):
			changes <- path
		case r.URL.Path == "/v1/transactions":
			_ = json.NewEncoder(w).Encode([]adminapi.Transaction{{ID: "x", Sends: 1}, {ID: "y", Login: "app", Sends: 2}})
		case !isChange:
			n.leader.ServeHTTP(w, r)
		}
	})
	n.run("transaction commit y --dry-run", cli.ExitOK, "This commits the transaction y with 2 sends")
	n.run("transaction rollback y@app", cli.ExitUsage, "This rolls back the transaction y@app with 2 sends")
	n.run("transaction rollback z --dry-run", cli.ExitFailure, "is not prepared")
	n.answer("n", nil, "transaction commit x", cli.ExitFailure, "canceled")
	require.Empty(t, changes)

	n.run("transaction commit x --yes", cli.ExitOK, "x committed")
	n.answer("y", nil, "transaction rollback y", cli.ExitOK, "y rolled back")
	require.Len(t, changes, 2)
	require.Equal(t, []string{"x/commit", "y/rollback"}, []string{<-changes, <-changes})
}
