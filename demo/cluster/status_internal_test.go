package cluster

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/demo/supervisor"
	"baton/node/adminapi"
)

func TestLateResponseDoesNotReplaceANewerStatus(t *testing.T) {
	var requests atomic.Uint64
	received, release := make(chan struct{}), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		status := adminapi.Status{Epoch: requests.Add(1)}
		if status.Epoch == 1 {
			close(received)
			<-release
		}
		_ = json.NewEncoder(w).Encode(status) // the client reports a failure
	}))
	defer server.Close()
	c := new(Cluster)
	m := &member{proc: new(supervisor.Process), api: &adminapi.Client{Address: server.Listener.Addr().String()}}

	late := make(chan NodeStatus)
	go func() { late <- c.pollStatus(t.Context(), m) }()
	<-received
	polled := func() bool { return c.pollStatus(t.Context(), m).Err == nil } // a poll can time out on a busy machine
	assert.Eventually(t, polled, time.Minute, time.Millisecond)
	close(release)
	require.Greater(t, (<-late).Status.Epoch, uint64(1))
}
