package schedule

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Cron is a parsed cron expression with five fields: minute (0-59), hour (0-23), day of month
// (1-31), month (1-12 or JAN-DEC) and day of week (0-7 or SUN-SAT, where 0 and 7 are Sunday).
//
// A field is "*" or a comma-separated list of numbers and ranges, each with an optional "/step". As
// in Unix cron, if both day fields are restricted, either one may match.
type Cron struct {
	minute, hour, day, month, weekday uint64 // bit n is set if the value n matches
	eitherDay                         bool
	fixedTime                         bool // the expression names fixed times of day; see Next
}

var (
	monthNames = []string{"", "JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"}
	dayNames   = []string{"SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"}
)

// ParseCron parses a five-field cron expression. Error: ErrPlan.
func ParseCron(text string) (Cron, error) {
	f := strings.Fields(text)
	if len(f) != 5 {
		return Cron{}, fmt.Errorf("%w: %s has %d fields, but requires 5: minute, hour, day of month, month, day of week",
			ErrPlan, HeaderCron, len(f))
	}
	var c Cron
	for i, field := range []struct {
		name     string
		min, max int
		names    []string
		to       *uint64
	}{
		{"minute", 0, 59, nil, &c.minute},
		{"hour", 0, 23, nil, &c.hour},
		{"day of month", 1, 31, nil, &c.day},
		{"month", 1, 12, monthNames, &c.month},
		{"day of week", 0, 7, dayNames, &c.weekday},
	} {
		bits, err := parseField(f[i], field.min, field.max, field.names)
		if err != nil {
			return Cron{}, fmt.Errorf("%w: %s has an invalid %s field %q: %w", ErrPlan, HeaderCron, field.name, f[i], err)
		}
		*field.to = bits
	}
	c.weekday |= c.weekday >> 7 & 1
	c.eitherDay = f[2][0] != '*' && f[4][0] != '*'
	c.fixedTime = f[0][0] != '*' && f[1][0] != '*' && c.hour != 1<<24-1
	return c, nil
}

func parseField(text string, first, last int, names []string) (bits uint64, err error) {
	for part := range strings.SplitSeq(text, ",") {
		span, step, stepped := strings.Cut(part, "/")
		lo, hi := first, last
		if span != "*" {
			a, b, ranged := strings.Cut(span, "-")
			lo, err = parseValue(a, first, last, names)
			if err != nil {
				return 0, err
			}
			hi = lo
			if ranged {
				hi, err = parseValue(b, first, last, names)
			} else if stepped {
				hi = last
			}
			if err != nil {
				return 0, err
			}
			if hi < lo {
				return 0, fmt.Errorf("the range end %d is less than its start %d", hi, lo)
			}
		}
		by := 1
		if stepped {
			by, err = strconv.Atoi(step)
			if err != nil || by < 1 || by > last {
				return 0, fmt.Errorf("the step %q is not a number from 1 to %d", step, last)
			}
		}
		for n := lo; n <= hi; n += by {
			bits |= 1 << n
		}
	}
	return bits, nil
}

func parseValue(text string, first, last int, names []string) (int, error) {
	for n, name := range names {
		if name != "" && strings.EqualFold(name, text) {
			return n, nil
		}
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < first || n > last {
		return 0, fmt.Errorf("%q is not a number from %d to %d", text, first, last)
	}
	return n, nil
}

// yearsMax is the number of years that Next searches. The calendar repeats within this period.
const yearsMax = 29

// Next returns the first matching time strictly after a time, in that time's zone.
//
// Changes of the UTC offset, such as daylight saving time, follow Vixie cron(8).
// An expression with a fixed minute and hour runs once for each time of day: a
// repeated time runs at its first occurrence, and a skipped time runs at the
// moment of the change. An expression whose minute or hour starts with *, or that
// lists every hour, runs whenever the clock shows a matching time.
//
// Error: ErrPlan if no time matches, as on 30 February.
func (c Cron) Next(after time.Time) (time.Time, error) {
	// Each iteration searches one period in which the UTC offset is constant.
	for from := after.Add(time.Nanosecond); from.Year() <= after.Year()+yearsMax; {
		start, end := from.ZoneBounds()
		if !end.IsZero() && !end.After(from) { // ZoneBounds can end a leap year one day early
			end = from.Truncate(time.Hour).Add(time.Hour)
		}
		earliest := wallClock(from)
		if c.fixedTime && !start.IsZero() {
			// resumed is the wall-clock time just before the UTC offset changed. Occurrences before
			// it have already fired.
			resumed := start.UTC().Add(utcOffset(start.Add(-time.Second)))
			if from.Equal(start) || resumed.After(earliest) {
				earliest = resumed
			}
		}
		wall, ok := c.firstMatch(earliest)
		if !ok {
			break
		}
		at := wall.Add(-utcOffset(from)).In(after.Location())
		if at.Before(from) { // the offset change skipped this time
			return from, nil
		}
		if end.IsZero() || at.Before(end) {
			return at, nil
		}
		from = end
	}
	return time.Time{}, fmt.Errorf("%w: %s never matches any date", ErrPlan, HeaderCron)
}

func utcOffset(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}

// wallClock returns the date and time that t's zone shows, as a time in UTC.
func wallClock(t time.Time) time.Time { return t.UTC().Add(utcOffset(t)) }

// firstMatch returns the first matching minute at or after t, which is in UTC.
func (c Cron) firstMatch(t time.Time) (_ time.Time, ok bool) {
	t = t.Add(time.Minute - time.Nanosecond).Truncate(time.Minute)
	for end := t.Year() + yearsMax; t.Year() <= end; {
		y, m, d := t.Date()
		switch {
		case c.month>>m&1 == 0:
			t = time.Date(y, m+1, 1, 0, 0, 0, 0, time.UTC)
		case !c.matchesDay(t):
			t = time.Date(y, m, d+1, 0, 0, 0, 0, time.UTC)
		case c.hour>>t.Hour()&1 == 0:
			t = t.Truncate(time.Hour).Add(time.Hour)
		case c.minute>>t.Minute()&1 == 0:
			t = t.Add(time.Minute)
		default:
			return t, true
		}
	}
	return time.Time{}, false
}

func (c Cron) matchesDay(t time.Time) bool {
	day := c.day>>t.Day()&1 == 1
	weekday := c.weekday>>t.Weekday()&1 == 1
	if c.eitherDay {
		return day || weekday
	}
	return day && weekday
}
