// Package tick aligns periodic work to the wall clock. Timers whose periods have a common multiple
// then expire together, so an idle process wakes once for all of them. Waking a process costs more
// CPU time than a typical periodic check.
package tick

import "time"

// Next returns the time until the next multiple of period since the Unix epoch. The period must be
// positive. The result is positive and at most period, so a step of the wall clock cannot delay a timer.
func Next(period time.Duration) time.Duration {
	elapsed := time.Duration(uint64(time.Now().UnixNano()) % uint64(period))
	return period - elapsed
}
