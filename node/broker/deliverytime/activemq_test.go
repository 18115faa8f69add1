package deliverytime_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/deliverytime"
)

func TestImitateActiveMQConvertsCron(t *testing.T) {
	for sent, stored := range map[string]string{
		"0 12 * * ?":            "0 12 * * *",
		"30 2 ? * 1":            "30 2 * * 1",
		"0 0 1-31 * 1":          "0 0 * * 1", // a complete list does not select further days
		"0 0 13 * 0-6":          "0 0 13 * *",
		"0/5 * * * *":           "0 * * * *",
		"*/5 */2 * * *":         "*/5 */2 * * *",
		"*/60 */24 * * *":       "0 0 * * *",
		"0 0 1 */3 *":           "0 0 1 3,6,9,12 *",
		"0 6 */8 * *":           "0 6 8,16,24 * *",
		"0 9-17/2 * * *":        "0 10,12,14,16 * * *",
		"7,10,21-40/10 * * * *": "10,30,40 * * * *",
		"0 22-24, * * */3":      "0 22,23 * * 0,3,6",
		// ActiveMQ refuses some of these fields.
		"5/20 0 ? JAN 7":        "5/20 0 * JAN 7",
		"*/0 0-999999999 * * *": "*/0 0-999999999 * * *",
		"? ?":                   "? ?",
	} {
		p := deliverytime.Plan{Cron: sent}
		p.ImitateActiveMQ(time.Now())
		require.Equal(t, stored, p.Cron)
		require.Equal(t, sent, p.CronAsSent())
	}
}

func TestSeriesOfAConvertedCronHasNoCron(t *testing.T) {
	now := at(t, "2026-01-01 00:00:00")
	p := deliverytime.Plan{Cron: "0 0 * * ?", Repeat: 1, Period: 1000}
	p.ImitateActiveMQ(now)
	plans := p.Fire(now, now).Plans
	require.Equal(t, []string{"0 0 * * ?", ""}, []string{plans[0].Plan.CronAsSent(), plans[1].Plan.CronAsSent()})
}

func TestOverflowingDelayIsDueAtOnceOnlyLikeActiveMQ(t *testing.T) {
	now := at(t, "2026-01-01 00:00:00")
	year := func(delay int64, likeActiveMQ bool) int {
		p := deliverytime.Plan{Delay: delay}
		if likeActiveMQ {
			p.ImitateActiveMQ(now)
		}
		p.LimitDurations()
		require.NoError(t, p.Check())
		due, err := p.First(now)
		require.NoError(t, err)
		return due.Year()
	}
	require.Equal(t, []int{2026, 2126, 2126}, []int{year(math.MaxInt64, true), year(math.MaxInt64/2, true), year(math.MaxInt64, false)})
}
