package wire_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/repl/wire"
	"baton/store/record"
)

func TestFrameFormat(t *testing.T) {
	encoded := batontest.Hex(t,
		"1c000000 0b 08 0000 0200000000000000", // length, type, version, reserved, epoch
		"bd459424",                             // checksum
		"0300000000000000",                     // body
	)
	require.Equal(t, encoded, wire.AppendFrame(nil, 2, wire.HeartbeatAck{Time: 3}))
	frame, err := wire.NewReader(bytes.NewReader(encoded)).Next()
	require.NoError(t, err)
	require.Equal(t, wire.Frame{Type: wire.TypeHeartbeatAck, Epoch: 2, Body: encoded[20:]}, frame)
}

func TestBodyFormats(t *testing.T) {
	zeros := func(n int) string { return strings.Repeat("00", n) }
	array := [32]byte{0: 0xaa, 31: 0xbb}
	arrayHex := "aa" + zeros(30) + "bb"
	for _, c := range []struct {
		typ  wire.Type
		body wire.Body
		hex  string
	}{
		{
			1, wire.Hello{ClusterID: "a", Node: "b", Incarnation: "c", Leader: "d", Nonce: array},
			"010061 010062 010063 010064" + arrayHex,
		},
		{2, wire.Challenge{ClusterID: "a", Node: "b", Nonce: array}, "010061 010062" + arrayHex},
		{3, wire.Proof{MAC: array}, arrayHex},
		{4, wire.Welcome{MAC: array}, arrayHex},
		{5, wire.Refuse{Code: 2, Epoch: 3, Text: "a"}, "0200 0300000000000000 010061"},
		{
			6, wire.Attach{Start: 2, End: 5, Boundaries: []record.EpochBoundary{{Epoch: 3, Start: 4}}, Capacity: 6},
			"0200000000000000 0500000000000000 01000000 0300000000000000 0400000000000000 0600000000000000 00",
		},
		{6, wire.Attach{ForceSnapshot: true}, zeros(28) + "01"},
		{6, wire.Attach{DiskFull: true}, zeros(28) + "02"},
		{7, wire.Position{At: 3, LeaderEnd: 4, Commit: 2}, "01 00 0300000000000000 0400000000000000 0200000000000000"},
		{7, wire.Position{Truncate: true}, "02 00" + zeros(24)},
		{7, wire.Position{AckWrites: true}, "01 01" + zeros(24)},
		{8, wire.Append{Commit: 1, Batches: []byte("ab")}, "0100000000000000 6162"},
		{
			9, wire.Ack{Received: 3, Flushed: 2, Applied: 1, Partial: 4, Capacity: 5},
			"0300000000000000 0200000000000000 0100000000000000 0400000000000000 0500000000000000 00",
		},
		{9, wire.Ack{Backlogged: true}, zeros(40) + "01"},
		{9, wire.Ack{DiskFull: true}, zeros(40) + "02"},
		{
			10, wire.Heartbeat{
				Commit:      1,
				LeaderEnd:   3,
				Time:        4,
				Followers:   []string{"a", "b"},
				CannotServe: "c",
				Service:     wire.Service{Number: 5, Length: 6, Idle: 7, Cause: "d"},
			},
			"0100000000000000 0300000000000000 0400000000000000 0200 010061 010062 010063" +
				"0500000000000000 0600000000000000 0700000000000000 010064",
		},
		{11, wire.HeartbeatAck{Time: 1}, "0100000000000000"},
		{
			12, wire.Snapshot{LeaderEnd: 4, Commit: 3, Start: 1, End: 2, Manifest: []byte("ab")},
			"0400000000000000 0300000000000000 0100000000000000 0200000000000000 6162",
		},
		{13, wire.Want{Part: 1, At: 2}, "01 0200000000000000"},
		{14, wire.Chunk{Part: 1, At: 2, Sum: array, Data: []byte("ab")}, "01 0200000000000000" + arrayHex + "6162"},
		{15, wire.Probe{}, ""},
	} {
		t.Run(c.typ.String(), func(t *testing.T) {
			encoded := batontest.Hex(t, c.hex)
			require.Equal(t, c.typ, c.body.Type())
			require.Equal(t, encoded, wire.AppendFrame(nil, 1, c.body)[wire.HeaderSize:])
			decoded, err := wire.Frame{Type: c.typ, Body: encoded}.Parse()
			require.NoError(t, err)
			require.Equal(t, c.body, decoded)
		})
	}
}

func TestRefusalCodeFormat(t *testing.T) {
	require.Equal(t, []wire.Code{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}, []wire.Code{
		wire.CodeNotLeader, wire.CodeFenced, wire.CodeCluster, wire.CodeToken, wire.CodeVersion, wire.CodeNotMember,
		wire.CodeWrongNode, wire.CodeSnapshot, wire.CodeDiverged, wire.CodeProtocol, wire.CodeReceive,
	})
}
