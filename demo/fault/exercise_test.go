package fault_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/fault"
)

func TestExerciseGradesActions(t *testing.T) {
	verb := func(name string) fault.Verb {
		v, ok := fault.FindVerb(name)
		require.True(t, ok, name)
		return v
	}
	full := []fault.Defect{{Part: fault.PartDisk, Node: "n2"}}
	fullAndDown := append([]fault.Defect{{Part: fault.PartProcess, Node: "n2"}}, full...)

	e := fault.NewExercise(verb("fill-disk"), "n2")
	e.Record(verb("heal"), "n3", full, full)
	e.Record(verb("kill"), "n2", full, fullAndDown)
	e.Record(verb("start-all"), "", fullAndDown, full)
	e.Record(verb(fault.CatchUpLimit), "", full, full)
	wrong := []string{"heal n3", "kill n2"}
	require.Equal(t, wrong, e.Wrong, "start-all only undoes the kill")
	require.True(t, e.Active())

	e.Record(verb("heal"), "", full, nil)
	e.Record(verb("restart"), "n2", nil, nil)
	require.True(t, e.Repaired)
	require.Equal(t, wrong, e.Wrong, "actions after the repair are not graded")
}
