package clustercmd

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/zkclient/group"
)

func TestRevocationNeedsConsentAndOneTarget(t *testing.T) {
	n := startNode(t)
	t.Chdir(t.TempDir())
	revoked := make(chan string, 10)
	n.proxy.HandleFunc("POST /v1/revocations", func(w http.ResponseWriter, r *http.Request) {
		request := decode[adminapi.Revoke](t, r)
		response := adminapi.Revoked{Entry: request.Entry}
		switch {
		case request.Name == "unknown":
			w.WriteHeader(http.StatusBadRequest)
		case !request.DryRun:
			revoked <- request.Kind + "/" + request.Name + "/" + request.Serial
			response.Enforced = []string{"n1"}
		}
		_ = json.NewEncoder(w).Encode(response)
	})

	requireNoConsent(t, CertRevokeCommand, "billing"+n.endpoint, true)
	run(t, CertRevokeCommand(), "user/billing --dry-run"+n.endpoint, cli.ExitOK, "This permanently revokes", "billing")
	for args, reason := range map[string]string{
		"":                       "exactly one",
		"billing --serial 5F":    "exactly one",
		"old.crt --file new.crt": "exactly one",
		"--serial billing":       "--serial",
		"old.crt":                "cannot read the certificate",
		"old.pem":                "cannot read the certificate",
		"prod billing":           "cannot read the certificate",
		"prod/billing":           "invalid name",
	} {
		run(t, CertRevokeCommand(), args+n.endpoint, cli.ExitUsage, reason)
	}
	run(t, CertRevokeCommand(), "unknown --dry-run"+n.endpoint, cli.ExitFailure)
	run(t, CertRevokeCommand(), "unknown"+n.endpoint, cli.ExitFailure)
	require.Empty(t, revoked)

	for args, want := range map[string]string{"billing": "/billing/", "user/n1": "user/n1/", "node/n2": "node/n2/", "--serial 5F": "//5F"} {
		out := run(t, CertRevokeCommand(), args+n.endpoint, cli.ExitOK, " on n1.")
		require.Equal(t, args != "--serial 5F", strings.Contains(out, "Found no certificate"), out)
		require.Len(t, revoked, 1)
		require.True(t, strings.EqualFold(want, <-revoked), args)
	}
}

func TestRevocationFailsUnlessEachRunningNodeEnforcesIt(t *testing.T) {
	member := func(id string, status int, enforced ...string) cli.Node {
		admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_ = json.NewEncoder(w).Encode(adminapi.Revoked{Enforced: enforced})
		}))
		t.Cleanup(admin.Close)
		return cli.Node{Member: group.Member{Data: group.MemberData{Node: id, Admin: admin.Listener.Addr().String()}}}
	}
	cluster := cli.Cluster{Nodes: []cli.Node{member("n1", http.StatusOK, "n1"), member("n2", http.StatusInternalServerError)}}
	_, err := revokeOnNodes(t.Context(), cli.Target{}, cluster, adminapi.Revoke{}, false)
	require.ErrorContains(t, err, "in effect on n1, but not confirmed by n2")
	_, err = revokeOnNodes(t.Context(), cli.Target{}, cluster, adminapi.Revoke{DryRun: true}, false)
	require.NoError(t, err)
}
