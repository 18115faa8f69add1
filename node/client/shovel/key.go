package shovel

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"

	"baton/node/protocol/openwire"
)

// keyOf hashes the values that identify a copy into its key. The result is the same in every
// process.
func keyOf(identity ...any) string {
	h := sha256.New()
	for _, v := range identity {
		fmt.Fprintf(h, "%q", fmt.Sprint(v))
	}
	return fmt.Sprintf("%s%x", openwire.ShovelKeyPrefix, h.Sum(nil)[:16])
}

// batonKey returns the key of a copy from its copy ID. Without a copy ID the key is random, so the
// delivery is never taken for a duplicate. The message ID is included because forced recovery of
// a cluster can reuse log positions.
func batonKey(copyID, messageID string) string {
	if copyID == "" {
		return keyOf(rand.Text())
	}
	return keyOf(copyID, messageID)
}

// recentKeysMin is far more than the number of acknowledgements that can be in doubt at once.
const recentKeysMin = 1 << 15

// recentKeys is a set that holds at least the latest recentKeysMin keys and at most twice as
// many. The zero value is empty.
type recentKeys struct{ current, previous map[string]bool }

func (r *recentKeys) add(key string) {
	if r.current == nil || len(r.current) == recentKeysMin {
		r.previous, r.current = r.current, map[string]bool{}
	}
	r.current[key] = true
}

func (r *recentKeys) has(key string) bool { return r.current[key] || r.previous[key] }
