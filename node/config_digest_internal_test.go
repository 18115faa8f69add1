package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
)

// The digest was recorded from a version without the slow-subscriber policy.
func TestDestinationsDigestMatchesEarlierVersions(t *testing.T) {
	require.Empty(t, adminapi.DiffSettings("destinations=495f192e", Config{Like: "activemq"}.settingsDigest()))
}

func TestDifferentSlowSubscriberPoliciesAreReported(t *testing.T) {
	settings := func(action policy.Action) string {
		p := policy.Default()
		p.SlowSubscriber.Action = action
		return Config{Policies: policy.Table{{Match: destination.Destination{Kind: destination.Topic, Name: "t"}, Policy: p}}}.settingsDigest()
	}
	require.Equal(t, []string{"slow subscriber policies"}, adminapi.DiffSettings(settings(policy.Block), settings(policy.Disconnect)))
}
