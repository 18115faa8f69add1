package deliverytime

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
// in Unix cron, if neither day field starts with "*", either one may match.
type Cron struct {
	minute, hour, day, month, weekday uint64 // bit n is set if the value n matches
	eitherDay                         bool
	fixedTime                         bool // the expression names fixed times of day; see Next
}

var (
	monthNames = []string{"", "JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"}
	dayNames   = []string{"SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"}
)

// Indexes in cronFields.
const (
	minuteField = iota
	hourField
	dayField
	monthField
	weekdayField
)

// cronFields describes the fields of an expression.
var cronFields = [...]struct {
	name     string
	min, max int
	names    []string
}{
	minuteField:  {name: "minute", min: 0, max: 59},
	hourField:    {name: "hour", min: 0, max: 23},
	dayField:     {name: "day of month", min: 1, max: 31},
	monthField:   {name: "month", min: 1, max: 12, names: monthNames},
	weekdayField: {name: "day of week", min: 0, max: 7, names: dayNames},
}

// ParseCron parses a five-field cron expression. Error: ErrPlan.
func ParseCron(text string) (Cron, error) {
	words := strings.Fields(text)
	if len(words) != len(cronFields) {
		return Cron{}, fmt.Errorf("%w: %s has %d fields, but requires 5: minute, hour, day of month, month, day of week",
			ErrPlan, HeaderCron, len(words))
	}

	var c Cron
	if err := c.parseFields(words); err != nil {
		return Cron{}, err
	}

	const allHours = 1<<24 - 1
	isRestricted := func(field int) bool { return words[field][0] != '*' }
	c.eitherDay = isRestricted(dayField) && isRestricted(weekdayField)
	c.fixedTime = isRestricted(minuteField) && isRestricted(hourField) && c.hour != allHours
	return c, nil
}

// parseFields sets the bit sets of c from the five fields of a cron expression. Error: ErrPlan.
func (c *Cron) parseFields(words []string) error {
	sets := [...]*uint64{&c.minute, &c.hour, &c.day, &c.month, &c.weekday}
	for i, field := range cronFields {
		bits, err := parseField(words[i], field.min, field.max, field.names)
		if err != nil {
			return fmt.Errorf("%w: %s has an invalid %s field %q: %w", ErrPlan, HeaderCron, field.name, words[i], err)
		}
		*sets[i] = bits
	}
	if hasBit(c.weekday, 7) { // both 0 and 7 mean Sunday
		c.weekday |= 1 << time.Sunday
	}
	return nil
}

// parseField returns a bit set of the values that a field selects. The values range from first to last.
func parseField(text string, first, last int, names []string) (bits uint64, err error) {
	for part := range strings.SplitSeq(text, ",") {
		span, stepText, hasStep := strings.Cut(part, "/")
		low, high, err := parseSpan(span, first, last, names)
		if err != nil {
			return 0, err
		}
		step := 1
		if hasStep {
			step, err = strconv.Atoi(stepText)
			if err != nil || step < 1 || step > last {
				return 0, fmt.Errorf("the step %q is not a number from 1 to %d", stepText, last)
			}
			if !strings.Contains(span, "-") { // a single value with a step starts an open range
				high = last
			}
		}
		for n := low; n <= high; n += step {
			bits |= 1 << n
		}
	}
	return bits, nil
}

// parseSpan parses "*", a single value or a range, and returns its inclusive bounds.
func parseSpan(span string, first, last int, names []string) (low, high int, err error) {
	if span == "*" {
		return first, last, nil
	}
	lowText, highText, isRange := strings.Cut(span, "-")
	low, err = parseValue(lowText, first, last, names)
	if err != nil {
		return 0, 0, err
	}
	if !isRange {
		return low, low, nil
	}
	high, err = parseValue(highText, first, last, names)
	if err != nil {
		return 0, 0, err
	}
	if high < low {
		return 0, 0, fmt.Errorf("the range end %d is less than its start %d", high, low)
	}
	return low, high, nil
}

// parseValue parses a number from first to last, or one of names. The value of a name is its index.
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
	from := after.Add(time.Nanosecond)
	// Each iteration searches one period in which the UTC offset is constant.
	for from.Year() <= after.Year()+yearsMax {
		zoneStart, zoneEnd := from.ZoneBounds()
		if !zoneEnd.IsZero() && !zoneEnd.After(from) { // ZoneBounds can end a leap year one day early
			zoneEnd = from.Truncate(time.Hour).Add(time.Hour)
		}

		earliest := c.earliestWallClock(from, zoneStart)
		wall, ok := c.firstMatch(earliest)
		if !ok {
			break
		}
		match := wall.Add(-utcOffset(from)).In(after.Location())
		if match.Before(from) { // the offset change skipped this time
			return from, nil
		}
		if zoneEnd.IsZero() || match.Before(zoneEnd) {
			return match, nil
		}
		from = zoneEnd
	}
	return time.Time{}, fmt.Errorf("%w: %s never matches any date", ErrPlan, HeaderCron)
}

// earliestWallClock returns the wall-clock time at which the search for a match starts. zoneStart is the last change
// of the UTC offset at or before from, or zero. For a fixed time of day, the search includes the times that the
// change has skipped and excludes those that it repeats.
func (c Cron) earliestWallClock(from, zoneStart time.Time) time.Time {
	earliest := wallClock(from)
	if !c.fixedTime || zoneStart.IsZero() {
		return earliest
	}
	// changeTime is the wall-clock time of the change in the old offset. Earlier occurrences have already fired.
	oldOffset := utcOffset(zoneStart.Add(-time.Second))
	changeTime := zoneStart.UTC().Add(oldOffset)
	inRepeatedPeriod := changeTime.After(earliest)
	if from.Equal(zoneStart) || inRepeatedPeriod {
		return changeTime
	}
	return earliest
}

func utcOffset(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}

// wallClock returns the date and time that t's zone shows, as a time in UTC.
func wallClock(t time.Time) time.Time { return t.UTC().Add(utcOffset(t)) }

// firstMatch returns the first matching minute at or after t, which is in UTC. ok is false if no minute
// matches within yearsMax years.
func (c Cron) firstMatch(t time.Time) (_ time.Time, ok bool) {
	t = t.Add(time.Minute - time.Nanosecond).Truncate(time.Minute) // round up to a whole minute
	lastYear := t.Year() + yearsMax
	for t.Year() <= lastYear {
		year, month, day := t.Date()
		switch {
		case !hasBit(c.month, int(month)):
			t = time.Date(year, month+1, 1, 0, 0, 0, 0, time.UTC)
		case !c.matchesDay(t):
			t = time.Date(year, month, day+1, 0, 0, 0, 0, time.UTC)
		case !hasBit(c.hour, t.Hour()):
			t = t.Truncate(time.Hour).Add(time.Hour)
		case !hasBit(c.minute, t.Minute()):
			t = t.Add(time.Minute)
		default:
			return t, true
		}
	}
	return time.Time{}, false
}

// hasBit reports whether a bit set contains n.
func hasBit(bits uint64, n int) bool { return bits&(1<<n) != 0 }

// matchesDay reports whether the date of t matches. As in Unix cron, if both the day of month and the day of
// week are restricted, either one suffices.
func (c Cron) matchesDay(t time.Time) bool {
	day := hasBit(c.day, t.Day())
	weekday := hasBit(c.weekday, int(t.Weekday()))
	if c.eitherDay {
		return day || weekday
	}
	return day && weekday
}
