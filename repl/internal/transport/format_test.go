package transport_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/repl/internal/transport"
	"baton/repl/wire"
)

// TestHandshakeProofFormat acts as a follower that computes both MACs without the code of this package.
func TestHandshakeProofFormat(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		listener := memnet.Listen(t)
		defer listener.Close()
		client, err := memnet.For(t).Dial(t.Context(), "tcp", listener.Addr().String())
		require.NoError(t, err)
		defer client.Close()
		server, err := listener.Accept()
		require.NoError(t, err)
		defer server.Close()
		id := transport.Identity{ClusterID: "a", Node: "d", Token: []byte("token")}
		go transport.Accept(server, transport.Options{Identity: id, Epoch: 3, Handshake: time.Minute})

		exchange := func(request []byte) []byte {
			_, err := client.Write(request)
			require.NoError(t, err)
			response, err := wire.NewReader(client).Next()
			require.NoError(t, err)
			return response.Body
		}
		hello := wire.AppendFrame(nil, 2, wire.Hello{ClusterID: "a", Node: "b", Incarnation: "c", Leader: "d"})
		challenge := exchange(hello)
		mac := func(label string) []byte {
			hash := hmac.New(sha256.New, id.Token)
			hash.Write([]byte(label))
			hash.Write(batontest.Hex(t, "08 0200000000000000 2c000000")) // version, epoch and length of Hello
			hash.Write(hello[wire.HeaderSize:])
			hash.Write(batontest.Hex(t, "0300000000000000")) // epoch of Challenge
			hash.Write(challenge)
			return hash.Sum(nil)
		}
		proof := wire.Proof{MAC: [32]byte(mac("baton replication follower"))}
		require.Equal(t, mac("baton replication leader"), exchange(wire.AppendFrame(nil, 2, proof)))
	})
}
