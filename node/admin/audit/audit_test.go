package audit_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/audit"
	"baton/node/adminapi"
)

func TestAuditLogSurvivesRestart(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "audit.jsonl")
	var log strings.Builder
	l := audit.Open(dir, "n1", slog.New(slog.NewTextHandler(&log, nil)))
	require.Empty(t, l.List())
	n := uint64(7)
	l.AddOperator(adminapi.AuditEntry{
		User:     "ann",
		Remote:   "10.0.0.9:5",
		Action:   "purge",
		Details:  "orders",
		Messages: &n,
		Outcome:  adminapi.OutcomeDone,
	})
	l.LogOnly(adminapi.AuditEntry{User: "anonymous", Action: "purge", Outcome: "no"}, "more", 1)
	require.Contains(t, log.String(), `msg=audit action=purge user=ann remote=10.0.0.9:5 details=orders messages=7 outcome=done`)
	require.Contains(t, log.String(), `user=anonymous remote="" details="" outcome=no more=1`)
	l.Close()

	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteString(`{"at":"2026-`) // the process was killed
	require.NoError(t, err)
	require.NoError(t, f.Close())
	l = audit.Open(dir, "n1", nil)
	l.AddOperator(adminapi.AuditEntry{User: "bob"})
	l.Close()
	l = audit.Open(dir, "n1", nil)
	defer l.Close()
	list := l.List()
	require.Len(t, list, 2)
	require.Equal(t, []string{"ann", "n1", "orders"}, []string{list[0].User, list[0].Node, list[0].Details})
	require.EqualValues(t, 7, *list[0].Messages)
	require.False(t, list[0].At.IsZero())
	require.Equal(t, "bob", list[1].User)
	st, err := os.Stat(path)
	require.NoError(t, err)
	require.EqualValues(t, 0o600, st.Mode().Perm())
}

// The files and the in-memory list stay bounded, and keep the newest entries.
func TestAuditLogIsBounded(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "audit.jsonl")
	const rounds, each = 4, 900
	for i := range rounds {
		l := audit.Open(dir, "n1", nil)
		for j := range each {
			l.AddOperator(adminapi.AuditEntry{Details: strings.Repeat("x", 1000), Action: fmt.Sprint(i*each + j)})
		}
		l.Close()
	}
	l := audit.Open(dir, "n1", nil)
	defer l.Close()
	list := l.List()
	require.Len(t, list, 1000)
	require.Equal(t, fmt.Sprint(rounds*each-1), list[999].Action)
	for _, p := range []string{path, path + ".1"} {
		st, err := os.Stat(p)
		require.NoError(t, err)
		require.LessOrEqual(t, st.Size(), int64(1<<20))
	}
}

func TestClientsDoNotDisplaceOperators(t *testing.T) {
	dir := t.TempDir()
	l := audit.Open(dir, "n1", nil)
	l.AddOperator(adminapi.AuditEntry{Action: "purge"})
	for range 4 { // fills both generations of a file
		for range 900 {
			l.AddClient(adminapi.AuditEntry{Action: "subscribe", Details: strings.Repeat("x", 1000)})
		}
		require.Equal(t, "purge", l.List()[0].Action)
		l.Close()
		l = audit.Open(dir, "n1", nil)
	}
	defer l.Close()
	list := l.List()
	require.Equal(t, 1001, len(list))
	require.Equal(t, "purge", list[0].Action)
}
