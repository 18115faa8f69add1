package differential

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker/deliverytime"
)

// cronField returns a field whose values are mostly in the range from first to last.
func (g *generator) cronField(first, last int) string {
	value := func() int { return first + g.IntN(last-first+1) }
	part := func() string {
		a, b := value(), value()
		return pick(g, fmt.Sprint(a), fmt.Sprintf("%02d", a), fmt.Sprintf("%d-%d", min(a, b), max(a, b)), fmt.Sprintf("%d-%d", a, b),
			fmt.Sprintf("%d-%d", first, last), fmt.Sprintf("%d-%d", a, last+1))
	}
	list := pick(g, "*", "*", "?", part(), part(), part()+","+part(), part()+","+part()+",")
	if g.chance(30) {
		return fmt.Sprintf("%s/%d", list, pick(g, 1, 2, 3, 5, 1+g.IntN(last), last+1))
	}
	return list
}

// cron returns an expression, and whether both of its day fields can be restricted.
func (g *generator) cron() (_ string, hasTwoDayFields bool) {
	day, weekday := g.cronField(1, 31), g.cronField(0, 6)
	switch g.IntN(5) {
	case 0, 1:
		day = pick(g, "*", "?", "1-31", "?/1")
	case 2, 3:
		weekday = pick(g, "*", "?", "0-6", "*/1")
	default:
		hasTwoDayFields = true
	}
	return strings.Join([]string{g.cronField(0, 59), g.cronField(0, 23), day, g.cronField(1, 12), weekday}, " "), hasTwoDayFields
}

// selectsEndOfMonth matches a converted expression with a day that some months lack.
var selectsEndOfMonth = regexp.MustCompile(`^\S+ \S+ \S*(29|30|31) `)

// namesMissingTime matches the errors for an expression that selects only times that do not exist.
var namesMissingTime = regexp.MustCompile(`never matches|minute field "[^"]*60|hour field "[^"]*24|day of month field "[^"]*32`)

// The manual lists the accepted differences as cron-irregular-times.
func TestCronIsDueAsOnActiveMQ(t *testing.T) {
	batontest.Long(t, "starts a JVM")
	seed := batontest.Seed(t)
	agent, err := dialJMS(startAgent(t, []string{"jakarta", "javax"}[seed&1]), "")
	require.NoError(t, err)
	defer agent.Close()
	activeMQNext := func(cron string, after time.Time) (time.Time, error) {
		r, err := agent.do("cron", fields{"cron": cron, "after": after.Format(time.RFC3339)}, wait{patience: patience})
		require.NoError(t, err)
		return time.Parse(time.RFC3339, r.sent["next"])
	}

	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	counts := map[string]int{}
	for range 20_000 / batontest.ExhaustiveStride(20) {
		cron, hasTwoDayFields := g.cron()
		start := time.Date(2027, 1, 1, 0, g.IntN(2*365*24*60), 30, 0, time.UTC)
		if _, err := activeMQNext(cron, start); err != nil {
			counts["expressions that ActiveMQ refuses"]++
			continue
		}
		plan := deliverytime.Plan{Cron: cron}
		plan.ImitateActiveMQ(start)
		if _, err := plan.First(start); err != nil {
			require.Regexp(t, namesMissingTime, err.Error(), cron)
			counts["expressions that only Baton refuses"]++
			continue
		}
		parsed, err := deliverytime.ParseCron(plan.Cron)
		require.NoError(t, err)

		// Each comparison starts at a due time, because ActiveMQ can skip the first one.
		for range 8 {
			due := nextDue(parsed, start.AddDate(0, 0, g.IntN(365)))
			if g.chance(50) {
				due = lastDueOfDay(parsed, due)
			}
			want, err := activeMQNext(cron, due)
			require.NoError(t, err)
			got := nextDue(parsed, due)
			switch {
			case got.Equal(want):
				counts["equal times"]++
			case hasTwoDayFields && got.Before(want):
				counts["additional times with two day fields"]++
			case selectsEndOfMonth.MatchString(plan.Cron) && min(got.Day(), want.Day()) <= 3: // ActiveMQ overflows a short month
				counts["other times after a short month"]++
			default:
				t.Errorf("%q after %s: ActiveMQ %s, Baton %s", cron, due, want, got)
			}
		}
	}
	t.Log(counts)
	require.Greater(t, counts["equal times"], 100*counts["other times after a short month"])
}

// nextDue returns the first due time after a time. The expression must match some date.
func nextDue(c deliverytime.Cron, after time.Time) time.Time {
	next, _ := c.Next(after)
	return next
}

// lastDueOfDay returns the last due time on the day of a due time in UTC.
func lastDueOfDay(c deliverytime.Cron, due time.Time) time.Time {
	midnight := due.Truncate(24 * time.Hour).Add(24 * time.Hour)
	for next := due; next.Before(midnight); next = nextDue(c, due) {
		due = next
	}
	return due
}
