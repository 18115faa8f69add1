package destination_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/destination"
)

func TestInternalQueueNameFormats(t *testing.T) {
	require.Equal(t, "\x03schedule", destination.Schedule)
	require.Equal(t, "\x03prepared", destination.Prepared)

	for priority, stored := range map[uint8]string{4: "q", 7: "\x01" + "7q"} {
		require.Equal(t, stored, destination.Level("q", priority))
		queue, decoded := destination.SplitLevel(stored)
		require.Equal(t, "q", queue)
		require.Equal(t, priority, decoded)
	}

	const durable = "\x02x\x00y\x00" + "12"
	require.Equal(t, durable, destination.Durable("x", "y", 12))
	client, name, number, ok := destination.SplitDurable(durable)
	require.True(t, ok)
	require.Equal(t, []any{"x", "y", uint64(12)}, []any{client, name, number})
}
