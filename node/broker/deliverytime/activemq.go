package deliverytime

import (
	"math"
	"math/bits"
	"strconv"
	"strings"
	"time"
)

// ImitateActiveMQ rewrites a new plan, so that it is due when it would be on ActiveMQ.
//
// It converts Cron to the syntax of [Cron], and keeps a changed expression in SentCron. A delay or a period
// whose end exceeds the range of int64 becomes 1 ms, because the due time overflows in ActiveMQ.
func (p *Plan) ImitateActiveMQ(now time.Time) {
	if converted := convertCron(p.Cron); converted != p.Cron {
		p.SentCron = p.Cron
		p.Cron = converted
	}
	for _, duration := range []*int64{&p.Delay, &p.Period} {
		if *duration > math.MaxInt64-now.UnixMilli() {
			*duration = 1
		}
	}
}

// convertCron converts an expression of ActiveMQ to the syntax of [Cron]. A field that ActiveMQ refuses stays
// unchanged, so that [ParseCron] accepts or reports it.
func convertCron(text string) string {
	words := strings.Fields(text)
	if len(words) != len(cronFields) {
		return text
	}
	for i, word := range words {
		words[i] = convertField(i, word)
	}
	return strings.Join(words, " ")
}

// convertField converts the field with the given index in cronFields.
func convertField(index int, word string) string {
	field := cronFields[index]
	last := field.max
	activeMQLast := last
	switch index {
	case minuteField, hourField, dayField:
		activeMQLast++ // ActiveMQ accepts the minute 60, the hour 24 and the day 32, which match no time
	case weekdayField:
		last = int(time.Saturday)
		activeMQLast = last
	}
	values, ok := parseActiveMQField(word, valueRange(field.min, activeMQLast))
	isValid := ok && values&^valueRange(field.min, activeMQLast) == 0
	all := valueRange(field.min, last)
	values &= all
	if !isValid || values == 0 {
		return word
	}

	// A leading "*" has further effects: see [Cron.Next] for a time, and [Cron] for a day.
	isDay := index == dayField || index == weekdayField
	unixValues, err := parseField(word, field.min, field.max, field.names)
	switch {
	case err == nil && unixValues == values && !isDay:
		return word
	case values == all:
		return "*"
	}
	return formatValues(values)
}

// parseActiveMQField returns a bit set of the values that a field selects in ActiveMQ. "*" and "?" select the
// set all. A step applies to the whole list, and keeps the values that are divisible by it.
func parseActiveMQField(word string, all uint64) (values uint64, ok bool) {
	list, stepText, hasStep := strings.Cut(word, "/")
	for part := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		if part == "*" || part == "?" {
			values |= all
			continue
		}
		lowText, highText, isRange := strings.Cut(part, "-")
		if !isRange {
			highText = lowText
		}
		const valueBits = 6 // a bit set holds the values from 0 to 63
		low, lowErr := strconv.ParseUint(lowText, 10, valueBits)
		high, highErr := strconv.ParseUint(highText, 10, valueBits)
		if lowErr != nil || highErr != nil {
			return 0, false
		}
		values |= valueRange(int(low), int(high))
	}
	if !hasStep {
		return values, true
	}

	step, err := strconv.ParseUint(stepText, 10, 31) // a positive Java int
	if err != nil || step == 0 {
		return 0, false
	}
	var multiples uint64
	for n := uint64(0); n < 64; n += step {
		multiples |= 1 << n
	}
	return values & multiples, true
}

// valueRange returns the bit set of the values from low to high. It is empty if high is less than low.
func valueRange(low, high int) (values uint64) {
	for n := low; n <= high; n++ {
		values |= 1 << n
	}
	return values
}

// formatValues returns a bit set as a comma-separated list.
func formatValues(values uint64) string {
	var list []string
	for ; values != 0; values &= values - 1 {
		list = append(list, strconv.Itoa(bits.TrailingZeros64(values)))
	}
	return strings.Join(list, ",")
}
