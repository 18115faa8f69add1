package fault_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/fault"
)

func TestExerciseGradesActions(t *testing.T) {
	parse := func(action string) (fault.Verb, string) {
		name, target, _ := strings.Cut(action, " ")
		v, ok := fault.FindVerb(name)
		require.True(t, ok, name)
		return v, target
	}
	e := fault.NewExercise(parse("fill-disk n2"))
	refused := []string{"heal", "start-all", "resume", "stop-producers", "wipe n2"}
	for _, action := range refused {
		require.ErrorIs(t, e.Admit(parse(action)), fault.ErrNotInExercise, action)
	}
	for _, action := range []string{"restart n2", "heal n3", "normal-load", "kill n3", "start n3", "start n3"} {
		require.NoError(t, e.Admit(parse(action)))
		e.Record(parse(action))
	}
	wrong := append(refused, "restart n2", "heal n3", "normal-load", "kill n3", "start n3")
	require.Equal(t, wrong, e.Wrong, "the first start only undoes the kill")
	require.True(t, e.Active())

	e.Record(parse("heal n2"))
	require.True(t, e.Repaired)
	require.NoError(t, e.Admit(parse("heal")))
	e.Record(parse("start n2"))
	require.Equal(t, wrong, e.Wrong, "actions after the repair are not graded")
}
