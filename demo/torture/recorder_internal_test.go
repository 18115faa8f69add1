package torture

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/fault"
	"baton/demo/history"
)

func TestRecorderEndsFullDisksAtTheFirstHealOfAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRecorder(1)
		for _, f := range []fault.Fault{
			{Name: "fill-disk", Node: "n1"},
			{Name: "heal", Node: "n2"},
			{Name: "heal"},
			{Name: "cut", Node: "n1"},
			{Name: "heal"},
			{Name: "fill-disk", Node: "n2"},
		} {
			r.addFault(f)
			synctest.Sleep(time.Second)
		}
		want := []history.Period{
			{Began: 0, Ended: 2*time.Second + freeSpaceDelay},
			{Began: 5 * time.Second, Ended: math.MaxInt64},
		}
		require.Equal(t, want, r.h.FullDisks)
	})
}
