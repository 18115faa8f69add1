package index

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// requireFormat checks that value encodes to the given bytes, and that those bytes decode to value.
func requireFormat[T any](t *testing.T, value T, encode func(T) []byte, decode func([]byte) (T, error), encoded []byte) {
	t.Helper()
	require.Equal(t, encoded, encode(value))
	decoded, err := decode(encoded)
	require.NoError(t, err)
	require.Equal(t, value, decoded)
}

func TestBaseFormat(t *testing.T) {
	base := Base{
		Position:      0x20,
		Epoch:         0x21,
		Chain:         0x22,
		StartEpoch:    0x13,
		Start:         record.EpochStart{ClusterID: "a", Leader: "b", Replicas: 3, Members: map[string]string{"c": "d"}},
		IDs:           0x14,
		Floor:         0x15,
		Queues:        []BaseQueue{{Name: "q", ID: 2, Next: 5, Enqueued: 4, Duplicates: 6}},
		Subscriptions: []Subscription{{Subscribe: record.Subscribe{ClientID: "e", Name: "f"}, Position: 0x16}},
		Skips:         []Skipped{{Skip: record.Skip{Position: 0x17, Epoch: 0x18, BodyCRC: 0x19}, Decided: 0x1a}},
		Paused:        []string{"p"},
		Registrations: []record.Record{{Type: record.TypeNote, Position: 0x1b, Body: []byte("\x01g\x01h\x00")}},
	}
	requireFormat(t, base, Base.Encode, DecodeBase, batontest.Hex(t,
		"42544e4241534531 05000000",  // magic, version
		"20 21 22",                   // position, epoch, running hash
		"13 0a 01610162030101630164", // epoch start
		"14 15 01 02 05 04 06 0171",  // queues
		"01 16 07 01650166000000",    // subscriptions
		"01 17 18 19 1a",             // skipped batches
		"01 0170",                    // paused queues
		"01 07 0f 1b 0167016800",     // registrations
		"03fae3ed",                   // checksum
	))
}

func TestTrimFormat(t *testing.T) {
	trim := Trim{Base: 3, Applied: 6, NoOps: []record.Position{4, 5}}
	requireFormat(t, trim, Trim.Encode, DecodeTrim, batontest.Hex(t, "42544e5452494d31 01000000 03 06 02 04 05 61d59e57"))
}

func TestKeyFormats(t *testing.T) {
	requireFormat(t, blockID{queue: 1, number: 2}, blockKey, decodeBlockKey,
		batontest.Hex(t, "65 0000000000000001 0000000000000002"))

	deadline := deadlineKey{deadline: 1, body: 3, messageID: messageID{queue: 4, seq: 5}}
	requireFormat(t, deadline, func(k deadlineKey) []byte { return k.appendTo(nil) }, decodeDeadlineKey,
		batontest.Hex(t, "78 0000000000000001 0000000000000002 0000000000000004 0000000000000005"))

	for want, key := range map[string][]byte{
		"mstate":  stateKey,
		"mtrim":   trimKey,
		"mwrite":  firstWriteKey,
		"qa":      queueKey("a"),
		"pa":      pausedKey("a"),
		"c\x01ab": subscriptionID{clientID: "a", name: "b"}.key(),
	} {
		require.Equal(t, want, string(key))
	}
	require.Equal(t, batontest.Hex(t, "6f 0000000000000002"), orderKey(2))
	require.Equal(t, batontest.Hex(t, "73 0000000000000002"), spanKey(2))
}

func TestValueFormats(t *testing.T) {
	s := state{applied: 1, epoch: 2, chain: 3, queues: 4, deleted: 5, floor: 6, ids: 7, idBytes: 8, ignored: 9}
	s.sends = sendCounters{ids: 10, bytes: 11}
	s.forgotten = 12
	requireFormat(t, s, state.encode, decodeState, batontest.Hex(t, "0b 01 02 03 04 05 06 07 08 09 0a 0b 0c"))

	info := &QueueInfo{Name: "q", ID: 1, Next: 2, Head: 3, Depth: 4, Bytes: 5, Enqueued: 6, Acked: 7, Duplicates: 8}
	decodeInfo := func(b []byte) (*QueueInfo, error) { return decodeQueue("q", b) }
	requireFormat(t, info, (*QueueInfo).encode, decodeInfo, batontest.Hex(t, "01 02 03 04 05 06 07 08"))

	page := []dedupEntry{
		{at: 1, time: 2, sends: sendCounters{ids: 5, bytes: 6}, id: "a"},
		{at: 4, time: 1, sends: sendCounters{ids: 6, bytes: 8}, id: "bc"},
	}
	encode := func(page []dedupEntry) []byte {
		_, value, _ := encodePage(page)
		return value
	}
	decode := func(b []byte) ([]dedupEntry, error) { return decodePage(nil, append(orderKey(4), 0), b) }
	requireFormat(t, page, encode, decode, batontest.Hex(t, "04 05 06 01 01 61", "01 01 02 03 02 6263"))

	subscription := Subscription{Subscribe: record.Subscribe{ClientID: "a", Name: "b"}, Position: 2}
	requireFormat(t, subscription, Subscription.encode, decodeSubscription, batontest.Hex(t, "02 01610162000000"))
}

func TestBlockFormat(t *testing.T) {
	encoded := batontest.Hex(t,
		"0500000000000000 0400000000000000", // bitmaps of the present and the extended entries
		"02 04 06",                          // position, size and time
		"08 0a 01 09 8b808080c001",          // their differences, deadline, redeliveries with body distance
	)
	var slots, decoded slotSet
	slots.set(0, slot{at: 1, size: 2, stored: 3})
	slots.set(2, slot{at: 7, size: 7, stored: 2, deadline: 9, redeliveries: 11, bodyDistance: 12})
	require.Equal(t, encoded, slots.appendTo(nil))
	require.NoError(t, decoded.decode(encoded))
	require.Equal(t, slots, decoded)
}

// TestDatabaseFormat covers the keys and values that have no encoding function of their own.
func TestDatabaseFormat(t *testing.T) {
	start := record.EpochStart{ClusterID: "a", Leader: "b", Replicas: 3, Members: map[string]string{"c": "d"}}
	message := record.Message{ID: "i", DedupID: "d"}
	skipped := Skipped{Skip: record.Skip{Position: 0x200, Epoch: 4, BodyCRC: 5}, Decided: 0x300}
	batch := record.NewBatch(0)
	batch.Add(record.TypeEpochStart, start.AppendTo)
	batch.Add(record.TypeSharedBody, record.Enqueue{Message: message}.AppendTo)            // at 0x4e
	batch.Add(record.TypeReference, record.Reference{Distance: 0x15, Queue: "q"}.AppendTo) // at 0x63
	batch.Add(record.TypeEnqueue, record.Enqueue{Queue: "q", Message: message}.AppendTo)   // at 0x77; a duplicate
	batch.Add(record.TypeNote, record.Note{Key: "e", Value: "f"}.AppendTo)                 // at 0x8d
	require.NoError(t, batch.Err())

	disk := vfstest.NewMem()
	ix, err := Open(disk, "/index")
	require.NoError(t, err)
	ix.Skip(skipped)
	require.NoError(t, ix.Apply(batch.Seal(2, 0, 0, time.UnixMilli(1), batch.BodyChecksum()), nil))
	base := ix.Base()
	require.NoError(t, ix.Close())
	ix, err = Open(disk, "/index")
	require.NoError(t, err)
	defer ix.Close()

	for _, c := range []struct{ name, key, value string }{
		{"epoch start", "6d65706f6368", "02 01610162030101630164"},
		{"shared body", "62 000000000000004e", "01 15"},
		{"skipped batch", "6b 0000000000000200 0000000000000004 00000005", "8006"},
		{"registration", "72 0f 65", "0f 8d01 0165016600"},
		{"segment", "73 0000000000000000", "01 29"},
		{"deduplication IDs", "6f 000000000000004e 00", "02 01 15 4e 01 64"},
		{"no-op record", "76 0000000000000077", "4e"},
	} {
		t.Run(c.name, func(t *testing.T) {
			value, err := ix.mu.db.Get(batontest.Hex(t, c.key), nil)
			require.NoError(t, err)
			require.Equal(t, batontest.Hex(t, c.value), value)
		})
	}

	require.Equal(t, base, ix.Base())
	require.Equal(t, []span{{records: 1, bytes: 0x29}}, ix.mu.spans)
	bodies, err := ix.liveBodies()
	require.NoError(t, err)
	require.Equal(t, map[record.Position]bodyUsage{0x4e: {references: 1, size: 0x15, stored: true}}, bodies)
	trim, _, err := ix.TrimAt(0x77)
	require.NoError(t, err)
	require.Equal(t, []record.Position{0x77}, trim.NoOps)
}
