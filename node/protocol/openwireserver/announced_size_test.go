package openwireserver_test

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/openwire"
)

// Whatever size a frame announces, it reserves at most the memory of one message. The reservation ends if the rest of
// the frame does not arrive.
func TestAnnouncedSizeIsNotTrusted(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
		const messageMax = 17 << 20
		b, _, address := serveFullOutput(t, brokertest.NewLog(), 1<<60)
		sizes := []uint32{1 << 20, math.MaxInt32, math.MaxInt32 + 1, math.MaxUint32}
		for range 20 {
			sizes = append(sizes, rng.Uint32()>>rng.IntN(12)|1<<17)
		}
		for _, size := range sizes {
			c := dial(t, address, nil)
			frame := openwire.Append(nil, c.message(queue("out"), strings.Repeat("x", 20_000)))
			binary.BigEndian.PutUint32(frame, size)
			_, _ = c.nc.Write(frame) // the server closes the connection after a negative size
		}

		require.Eventually(t, func() bool { return b.Stats().WaitingBytes != 0 }, time.Minute, time.Millisecond)
		// The wait must end before the server closes the silent connections.
		var lowest, highest int64
		require.Eventually(t, func() bool {
			reserved := b.Stats().WaitingBytes
			lowest = min(lowest, reserved)
			highest = max(highest, reserved)
			return reserved == 0
		}, 25*time.Second, time.Millisecond)
		require.Zero(t, lowest)
		require.LessOrEqual(t, highest, int64(len(sizes)*messageMax))
	})
}
