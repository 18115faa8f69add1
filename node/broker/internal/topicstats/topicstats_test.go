package topicstats_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/internal/directory"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/topicstats"
)

func TestFullTableEvictsIdleTopics(t *testing.T) {
	now, dir := time.Now(), directory.New(1)
	stats := topicstats.NewTable(func() time.Time { return now }, dir)
	stats.CountersFor("a", 1).End(proposal.Outcome{})
	stats.CountersFor("b", 1).End(proposal.Outcome{})
	require.ElementsMatch(t, []topicstats.Totals{
		{Name: "a", Published: 1},
		{Name: adminapi.OtherTopics, Published: 1},
	}, stats.Totals())
	require.Equal(t, []string{"a"}, dir.Names(destination.Topic))

	now = now.Add(time.Hour)
	stats.CountersFor("b", 1)
	require.Equal(t, []string{"b"}, dir.Names(destination.Topic))
	stats.Remove("b")
	require.Empty(t, dir.Names(destination.Topic))
}
