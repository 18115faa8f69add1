package shovel

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"

	"baton/node/protocol/openwire"
)

// keyOf derives a deduplication key by hashing the given values. The result is the same in every
// process.
func keyOf(identity ...any) string {
	h := sha256.New()
	for _, v := range identity {
		fmt.Fprintf(h, "%q", fmt.Sprint(v))
	}
	const hashBytes = 16
	return fmt.Sprintf("%s%x", openwire.ShovelKeyPrefix, h.Sum(nil)[:hashBytes])
}

// batonKey derives a deduplication key from Baton's copy ID and the message ID. The message ID is
// needed because forced recovery can reuse log positions, and thus copy IDs. Without a copy ID the
// key is random, so the delivery is never mistaken for a duplicate.
func batonKey(copyID, messageID string) string {
	if copyID == "" {
		return keyOf(rand.Text())
	}
	return keyOf(copyID, messageID)
}

// recentKeysMin is the minimum number of keys to remember. It far exceeds the number of
// acknowledgements that can be in doubt at once.
const recentKeysMin = 1 << 15

// recentKeys is a set that holds at least the latest recentKeysMin keys and at most twice as
// many. The zero value is empty.
type recentKeys struct{ current, previous map[string]bool }

// add records a key. If the current map is full, it first replaces the previous map, which discards the oldest keys.
func (r *recentKeys) add(key string) {
	if r.current == nil || len(r.current) == recentKeysMin {
		r.previous = r.current
		r.current = map[string]bool{}
	}
	r.current[key] = true
}

func (r *recentKeys) has(key string) bool { return r.current[key] || r.previous[key] }
