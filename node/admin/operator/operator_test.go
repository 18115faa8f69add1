package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin"
	"baton/node/adminapi"
	"baton/node/broker/brokertest"
	"baton/node/znode"
	"baton/store/record"
)

func TestFollowerNamesTheLeader(t *testing.T) {
	o := New(Config{Service: func() (Service, error) { return Service{}, admin.NotLeader("n2") }})
	_, backupErr := o.Backup(t.Context())
	_, listErr := o.Connections("")
	for _, err := range []error{backupErr, listErr, o.DeleteQueue(t.Context(), "q"), o.Disconnect(1, 0)} {
		require.ErrorIs(t, err, admin.ErrNotLeader)
		require.ErrorContains(t, err, "n2")
	}
}

func TestKnownErrorsGetAStatus(t *testing.T) {
	o := New(Config{Skip: func(context.Context, adminapi.Skip) error {
		return fmt.Errorf("skip: %w", znode.ErrOlderMember)
	}})
	e, ok := errors.AsType[*admin.StatusError](o.Skip(t.Context(), adminapi.Skip{}))
	require.True(t, ok)
	require.Equal(t, []any{http.StatusConflict, "refused"}, []any{e.Status, e.Code})
}

func TestCopiedHeadersAreNotStored(t *testing.T) {
	for _, name := range []string{"ack", "message-id", "receipt", "transaction", "baton-dedup-id"} {
		require.Empty(t, storedHeaders(adminapi.Publish{Headers: []adminapi.Header{{Name: name, Value: "1"}}}), name)
	}
}

// A selector reads the first header with a name, and a JMS client would read the last.
func TestRepeatedHeaderIsStoredOnce(t *testing.T) {
	sent := []adminapi.Header{{Name: "a", Value: "1"}, {Name: "destination", Value: "x"}, {Name: "a", Value: "2"}}
	require.Equal(t, []record.HeaderField{{Name: "a", Value: "1"}}, storedHeaders(adminapi.Publish{Headers: sent}))
}

func TestBinaryBodyIsMarkedAsBytes(t *testing.T) {
	marker := []record.HeaderField{{Name: "content-length"}}
	require.Equal(t, marker, storedHeaders(adminapi.Publish{Binary: []byte("a")}))
	require.Equal(t, marker, storedHeaders(adminapi.Publish{Binary: []byte{}}))
	require.Empty(t, storedHeaders(adminapi.Publish{Text: "a"}))
}

// A listing that follows the removal must not show the removed messages.
func TestRemoveSchedulesWaitsForTheIndex(t *testing.T) {
	waited := false
	service := Service{
		Broker: brokertest.NewLog().Broker(t),
		AwaitApplied: func() error {
			waited = true
			return nil
		},
	}
	o := New(Config{Service: func() (Service, error) { return service, nil }})
	_, err := o.RemoveSchedules(t.Context(), adminapi.ScheduleFilter{All: true})
	require.NoError(t, err)
	require.True(t, waited)
}

func TestAwaitIndexReturnsTheResultOfTheWait(t *testing.T) {
	failure := errors.New("the applier has failed")
	service := Service{Broker: brokertest.NewLog().Broker(t), AwaitApplied: func() error { return failure }}
	o := New(Config{Service: func() (Service, error) { return service, nil }})
	require.ErrorIs(t, o.AwaitIndex(), failure)
}
