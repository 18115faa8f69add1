package shovel

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/adminapi"
	"baton/node/protocol/openwire"
)

// startWarningSource returns a source and the list of its warnings.
func startWarningSource(t *testing.T, b *fixedOpenWire, queues ...string) (*OpenWireSource, *[]string) {
	var warnings []string
	source := &OpenWireSource{Endpoint: b.start(t), Queues: queues}
	source.Warn = func(text string) { warnings = append(warnings, text) }
	t.Cleanup(source.Close)
	return source, &warnings
}

// awaitChecks receives nothing for the time of n checks.
func awaitChecks(t *testing.T, source *OpenWireSource, n time.Duration) {
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(n*stuckInterval+time.Second, cancel)
	_, err := source.Receive(ctx, 0)
	require.ErrorIs(t, err, context.Canceled)
}

func TestSourceWarnsOnceOfAStuckQueueOfActiveMQ(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b := &fixedOpenWire{browse: func(queue string) *openwire.Message {
			heads := map[string]*openwire.Message{"stuck": bytesMessage("same"), "moving": bytesMessage(time.Now().String())}
			return heads[queue]
		}}
		source, warnings := startWarningSource(t, b, "empty", "moving", "stuck")
		awaitChecks(t, source, 1)
		require.Empty(t, *warnings, "the message may have just arrived")
		conn := source.conn
		awaitChecks(t, source, 5)
		require.Equal(t, []string{"queue stuck is stuck at the source: " + stuckInActiveMQ}, *warnings)
		require.Same(t, conn, source.conn, "the exclusive consumers stay")
	})
}

func TestSourceWarnsOfAStuckQueueOfBatonWhileAnotherIsBusy(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		report, err := json.Marshal([]adminapi.Backlog{
			{Place: "queue busy", Messages: 1},
			{Place: "queue paused", Messages: 7, Reason: "the queue is paused"},
			{Place: "the schedule for /queue/later", Messages: 1},
		})
		require.NoError(t, err)
		b := &fixedOpenWire{provider: "Baton", browse: func(string) *openwire.Message { return bytesMessage(string(report)) }}
		source, warnings := startWarningSource(t, b, ">")
		awaitChecks(t, source, 0)
		for range 50 {
			time.AfterFunc(time.Second/2, func() {
				source.conn.handleDelivery(&openwire.MessageDispatch{Destination: queueNamed("busy"), Message: bytesMessage("x")})
			})
			receive(t, source, 1)
		}
		require.Equal(t, []string{
			"queue paused is stuck at the source: it holds 7 and delivers none to this command (the queue is paused)",
		}, *warnings)
	})
}

func TestSourceWarnsOnceIfItCannotCheck(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		source, warnings := startWarningSource(t, &fixedOpenWire{refuses: "consume " + queueAdvisories}, "orders.>")
		awaitChecks(t, source, 10)
		require.Len(t, *warnings, 1)
		require.Contains(t, (*warnings)[0], "cannot check whether a queue is stuck")
	})
}
