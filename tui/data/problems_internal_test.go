package data

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/problem"
)

// A revoked certificate makes all requests fail, including those for the election state.
func TestDeniedConsoleReportsNoOutage(t *testing.T) {
	denied := Node{ID: "n1", Fresh: Unknown, Denied: true, Error: "access denied: the certificate was revoked"}
	s := Snapshot{Tree: Tree{Error: "no node responds"}, Nodes: []Node{denied, {ID: "n2", Fresh: Unknown, Error: "connection refused"}}}
	list := s.visibleProblems(problem.Find(s.healthInput()).Problems)
	require.Len(t, list, 1)
	require.Equal(t, denied.Error, list[0].Cause)
}
