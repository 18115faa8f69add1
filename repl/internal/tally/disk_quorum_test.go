package tally_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/repl/internal/tally"
	"baton/repl/quorum"
	"baton/store/record"
)

func TestFlushedByQuorumRequiresDisksUnderEveryPolicy(t *testing.T) {
	const before, end record.Position = 10, 20
	for _, policy := range []quorum.Policy{
		quorum.LocalMem,
		quorum.LocalDisk,
		quorum.RemoteMem,
		quorum.RemoteDisk,
		quorum.QuorumMem,
		quorum.QuorumDisk,
	} {
		for name, x := range map[string]struct {
			leader, n2, n3 record.Position // flushed; every node has received the log up to end
			want           bool
		}{
			"no disk":                 {before, before, before, false},
			"leader only":             {end, before, before, false},
			"one follower only":       {before, end, before, false},
			"leader and one follower": {end, end, before, true},
			"both followers":          {before, end, end, true},
		} {
			rule := tally.Rule{
				Policy:     policy,
				Membership: quorum.Membership{Replicas: 3},
				Leader:     "n1",
				EpochEnd:   before,
			}
			acks := []quorum.Ack{{Node: "n2", Received: end, Flushed: x.n2}, {Node: "n3", Received: end, Flushed: x.n3}}
			require.Equal(t, x.want, rule.FlushedByQuorum(quorum.Self{Written: end, Flush: x.leader}, acks, end), "%s: %s", policy, name)
		}
	}
}
