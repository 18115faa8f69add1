package healthmonitor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/internal/health"
	"baton/store/vfs"
)

type fakeLeader struct {
	Leader
	calls []string
}

func (l *fakeLeader) Abort(why string) { l.calls = append(l.calls, "abort: "+why) }
func (l *fakeLeader) Suspend(string)   { l.calls = append(l.calls, "suspend") }
func (l *fakeLeader) Resume()          { l.calls = append(l.calls, "resume") }

func TestVerdictsReachTheLeader(t *testing.T) {
	changes, l := 0, &fakeLeader{}
	m := New(Config{Node: "n1", ElectionTimeout: time.Second, OnChange: func() { changes++ }})
	for _, v := range []health.Verdict{{Suspend: true}, {}, {Full: true}, {Full: true, Resign: true}} {
		m.setDiskProblem(m.describeVerdict(v, vfs.Call{}))
		m.enforceVerdict(t.Context(), l, v)
	}
	require.Equal(t, []string{"suspend", "resume", "resume", "abort: the disk of n1 is full (1s)"}, l.calls)
	fault, _ := m.DiskProblem()
	require.Equal(t, adminapi.DiskFull, fault)
	require.Equal(t, 1, changes)
}
