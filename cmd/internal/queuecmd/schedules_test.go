package queuecmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
)

func TestScheduleDeletionRemovesOnlyItsSelection(t *testing.T) {
	n := startNode(t)
	n.schedule("a", "a1")
	n.schedule("a", "a2")
	n.schedule("b", "b1")
	n.schedule("a,b", "both")
	first := n.schedules()[0].ID

	n.run("schedule delete absent --yes", cli.ExitFailure, "does not exist")
	n.run("schedule delete "+first+" --yes", cli.ExitOK, "1 scheduled message deleted")
	require.Equal(t, "a2 b1 both", n.scheduledBodies())
	n.answer("y", nil, "schedule delete --queue a", cli.ExitOK, "1 scheduled message deleted")
	require.Equal(t, "b1 both", n.scheduledBodies())
	n.run("schedule delete --all --yes", cli.ExitOK, "2 scheduled messages deleted")
	require.Empty(t, n.scheduledBodies())
}
