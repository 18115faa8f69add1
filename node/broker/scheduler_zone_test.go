package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
)

// leaderIn configures a broker whose machine has a local zone, and whose
// --cron-time-zone is configured.
func leaderIn(t *testing.T, clock *wallClock, local, configured string) func(*broker.Config) {
	loc, err := time.LoadLocation(local)
	require.NoError(t, err)
	return func(c *broker.Config) {
		c.CronZone, c.Now = configured, func() time.Time { return clock.now().In(loc) }
	}
}

// requireDaily advances to the next run of the only schedule under each of several
// leaders, and checks the schedule's zone and its time of day in UTC.
func requireDaily(t *testing.T, log *brokertest.Log, clock *wallClock, zone, utc string, leaders ...func(*broker.Config)) {
	for i, leader := range leaders {
		b := log.Broker(t, leader)
		page, err := b.Admin().Schedules(adminapi.ListSchedules{Limit: 10})
		require.NoError(t, err)
		require.Len(t, page.Schedules, 1)
		next := page.Schedules[0].Next.Time()
		require.Equal(t, zone, page.Schedules[0].Zone)
		require.Equal(t, utc, next.UTC().Format("15:04"))
		clock.jump(next.Sub(clock.now()) + time.Second)
		require.Equal(t, i+1, log.Depth("q"))
		b.Close()
	}
	c := attach(t, log.Broker(t))
	c.subscribe(t, "q", broker.Individual, 1)
	require.Len(t, c.next(t, 1)[0].Message.Headers, 1, "only the job ID, not the zone")
}

func TestCronZoneDoesNotDependOnTheLeader(t *testing.T) {
	for configured, want := range map[string][2]string{
		"":             {"UTC", "03:00"},
		"Asia/Kolkata": {"Asia/Kolkata", "21:30"},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := brokertest.NewLog()
			clock := &wallClock{}
			b := log.Broker(t, leaderIn(t, clock, "Asia/Tokyo", configured))
			attach(t, b).scheduleMessage(t, "q", "daily", deliverytime.Plan{Cron: "0 3 * * *"})
			b.Close()
			requireDaily(t, log, clock, want[0], want[1],
				leaderIn(t, clock, "America/New_York", ""),
				leaderIn(t, clock, "UTC", "Europe/Berlin"),
				leaderIn(t, clock, "Asia/Tokyo", ""))
		})
	}
}

func TestCronSyntaxDoesNotDependOnTheLeader(t *testing.T) {
	const cron = "0/5 3 * * *" // 03:00 on ActiveMQ, and every five minutes until 03:55 otherwise
	for likeActiveMQ, want := range map[bool]int{true: 1, false: 12} {
		synctest.Test(t, func(t *testing.T) {
			log := brokertest.NewLog()
			b := log.Broker(t, func(c *broker.Config) { c.SchedulesLikeActiveMQ = likeActiveMQ })
			attach(t, b).scheduleMessage(t, "q", "daily", deliverytime.Plan{Cron: cron})
			b.Close()

			var clock wallClock
			b = log.Broker(t, func(c *broker.Config) {
				c.SchedulesLikeActiveMQ = !likeActiveMQ
				c.Now = clock.now
			})
			for range 5 * 60 { // the clock starts at midnight
				clock.jump(time.Minute)
			}
			require.Equal(t, want, log.Depth("q"))
			page, err := b.Admin().Schedules(adminapi.ListSchedules{Limit: 10})
			require.NoError(t, err)
			require.Equal(t, cron, page.Schedules[0].Cron)
			c := attach(t, b)
			c.subscribe(t, "q", broker.Individual, 1)
			require.Len(t, c.next(t, 1)[0].Message.Headers, 1, "only the job ID, not the expression")
		})
	}
}
