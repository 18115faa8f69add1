package auth_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"baton/node/auth"
	"baton/node/auth/revocation"
)

func TestRemovalSurvivesLossOfComments(t *testing.T) {
	removedAt := time.Date(2026, 1, 31, 12, 0, 0, 5, time.UTC)
	for _, name := range []string{"ann", "null", "007"} {
		for _, file := range []string{
			"users: [] # kept\n",
			"removed: {}\nusers: [] # kept\n",
			"users: []\nremoved:\n  bob: 2020-01-01T00:00:00Z # kept\n",
		} {
			text := []byte(file)
			var err error
			for _, at := range []time.Time{removedAt.Add(-time.Hour), removedAt, removedAt.Add(-time.Minute)} {
				text, err = auth.RecordRemoval(text, name, at)
				require.NoError(t, err)
			}
			text, err = auth.Add(text, auth.Entry{Name: name, Role: "view"})
			require.NoError(t, err)
			require.Contains(t, string(text), "# kept")

			var values map[string]any
			require.NoError(t, yaml.Unmarshal(text, &values))
			text, err = yaml.Marshal(values)
			require.NoError(t, err)
			users, err := auth.Parse(text)
			require.NoError(t, err, "%s", text)
			require.ErrorContains(t, users.CheckCertificate(revocation.Certificate{Name: name, Issued: removedAt}), "was revoked")
			require.NoError(t, users.CheckCertificate(revocation.Certificate{Name: name, Issued: removedAt.Add(1)}))
		}
	}
}

func TestInvalidRemovalIsRejected(t *testing.T) {
	for text, want := range map[string]string{
		"# baton:removed ann 2026-01-31T12:00:00Z (keep this line)": `line 2: the comment "# baton:removed NAME TIME" is not supported`,
		"removed: {ann: yesterday}":                                 "line 2: invalid removal time",
		"removed: {a b: 2026-01-31T12:00:00Z}":                      "line 2: invalid user name",
		"removed: [ann]":                                            "line 2: expected a mapping",
		"removed:\n  ann:":                                          "line 3: no value",
	} {
		_, err := auth.Parse([]byte("users: []\n" + text))
		require.ErrorContains(t, err, want)
	}
}

func TestRemovalRevokesOnlyTheCertificatesOfThatName(t *testing.T) {
	users, err := auth.Parse([]byte(`
users: [{name: kept, role: view}, {name: again, role: view}]
removed: {again: "2026-01-31T12:00:00Z", gone: "2026-01-31T12:00:00Z"}`))
	require.NoError(t, err)
	require.NoError(t, users.CheckCertificate(revocation.Certificate{Name: "kept"}))
	require.Error(t, users.CheckCertificate(revocation.Certificate{Name: "again"}))
	for name, removed := range map[string]bool{"kept": false, "again": false, "gone": true, "unknown": false} {
		require.Equal(t, removed, users.IsRemoved(name), name)
	}
}

// A client is disconnected if its user does not retain its access.
func TestLossOfAnyPermissionEndsTheAccess(t *testing.T) {
	user := func(fields string) *auth.User {
		users, err := auth.Parse([]byte("users: [{name: u, " + fields + "}]"))
		require.NoError(t, err)
		return users.Find("u")
	}
	const base = "send: [/queue/a], receive: [/queue/a], "
	less := user(base + "role: view")
	for _, fields := range []string{
		base + "role: admin",
		base + "role: view, delete: [/queue/a]",
		base + "role: view, bypass: [/queue/a]",
		"role: view, send: [/queue/>], receive: [/queue/a]",
		"role: view, send: [/queue/a], receive: [/queue/>]",
	} {
		more := user(fields)
		require.True(t, more.RetainsAccessOf(less), fields)
		require.False(t, less.RetainsAccessOf(more), fields)
	}
}
