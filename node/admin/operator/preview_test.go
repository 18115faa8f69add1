package operator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker/brokertest"
)

func TestOnlyTheSelectionOfARealRequestIsRemoved(t *testing.T) {
	log := brokertest.NewLog()
	service := Service{Broker: log.Broker(t), AwaitApplied: func() error { return nil }}
	o := New(Config{Service: func() (Service, error) { return service, nil }})
	for _, body := range []string{"purged", "moved", "kept"} {
		_, err := o.Publish(t.Context(), "q", adminapi.Publish{Text: body})
		require.NoError(t, err)
	}
	for _, depths := range [][]int{{3, 0}, {1, 1}} {
		operator := o.Preview()
		if depths[1] > 0 {
			operator = o
		}
		_, err := operator.Purge(t.Context(), "q", &adminapi.Selection{Text: "purged"}, nil)
		require.NoError(t, err)
		_, err = operator.Move(t.Context(), "q", adminapi.Move{To: "r", Text: "moved"}, nil)
		require.NoError(t, err)
		require.Equal(t, depths, []int{log.Depth("q"), log.Depth("r")})
	}
	require.ErrorContains(t, o.DeleteQueue(t.Context(), "q"), "not empty", "the wait for the index must not hide the refusal")
}
