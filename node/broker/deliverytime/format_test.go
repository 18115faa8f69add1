package deliverytime_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/deliverytime"
)

func TestPlanFormat(t *testing.T) {
	const stored = `{"to":"a","delay":1,"period":2,"repeat":3,"cron":"b","sent_cron":"d","zone":"c","life":4,"sent":true,"skipped":5}`
	plan := deliverytime.Plan{To: "a", Delay: 1, Period: 2, Repeat: 3, Cron: "b", SentCron: "d", Zone: "c", TTL: 4, Sent: true, Skipped: 5}
	require.Equal(t, stored, plan.Encode())
	decoded, err := deliverytime.Decode(stored)
	require.NoError(t, err)
	require.Equal(t, plan, decoded)
}
