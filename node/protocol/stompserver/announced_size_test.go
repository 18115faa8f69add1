package stompserver_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
)

// randomUnfinishedFrame returns the start of a frame whose content-length is false, invalid or missing.
func randomUnfinishedFrame(rng *rand.Rand) (command, frame string) {
	command = pickOne(rng, "SEND", "SEND", "SEND", "ACK", "NACK", "SUBSCRIBE", "BEGIN", "MESSAGE", "ERROR", "UNKNOWN")
	frame = command + "\ndestination:/queue/q\n"
	for range rng.IntN(3) {
		length := pickOne[any](rng, largeBody, largeBody+1, rng.IntN(largeBody), rng.Int64(), -rng.Int64(),
			int64(math.MaxInt64), uint64(math.MaxUint64), 1<<50, "", " 100000", "1e9")
		frame += fmt.Sprintf("content-length:%v\n", length)
	}
	return command, frame + "\n" + strings.Repeat("x", pickOne(rng, 0, 70_000, rng.IntN(200_000)))
}

// Whatever size a frame announces, only a SEND reserves memory or space in the store, and at most the size of one
// message. The reservation ends if the body does not arrive.
func TestAnnouncedSizeIsNotTrusted(t *testing.T) {
	rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	const messageMax = largeBody + 64<<10
	for range 200 / batontest.Stride(10) {
		command, frame := randomUnfinishedFrame(rng)
		head, _, _ := strings.Cut(frame, "\n\n")
		memnet.Test(t, func(t *testing.T) {
			log := brokertest.NewLog()
			b := log.Broker(t, func(c *broker.Config) {
				c.WaitingBytes = pickOne[int64](rng, 1, 1<<60) // without this memory, a send reserves space in the store
				c.StoreBytes = 1 << 20
			})
			_, address := startUnbuffered(t, enableWebSocket, func(c *config) {
				c.Broker = b
				c.Limits.Body = largeBody
			})
			c := dialRaw(t, address)
			if rng.IntN(2) == 0 {
				c = upgrade(c).client
			}
			c.connect("1.2")
			c.writeInBackground(frame, func() {})
			synctest.Wait()

			reserved := b.Stats().WaitingBytes
			require.GreaterOrEqual(t, reserved, int64(0), head)
			require.LessOrEqual(t, reserved, int64(messageMax), head)
			if command == "SEND" {
				synctest.Sleep(10 * time.Second)
			}
			require.Zero(t, b.Stats().WaitingBytes, head)

			other := dialRaw(t, address)
			other.connect("1.2")
			other.writeInBackground(numberedSends(50, 10_000), func() {})
			synctest.Sleep(time.Second)
			require.Equal(t, 50, log.Depth("q"), "the store has space\n%s", head)
		})
	}
}
