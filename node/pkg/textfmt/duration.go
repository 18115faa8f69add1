package textfmt

import (
	"fmt"
	"math"
	"time"
)

// Millis converts d to milliseconds, truncated to three decimal places.
func Millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// Duration formats a duration with two or three significant digits, such as "1.4 ms", "2.14 s" or
// "3m07". A negative duration becomes a dash.
func Duration(d time.Duration) string {
	switch {
	case d < 0:
		return "–"
	case d < 10*time.Millisecond:
		return fmt.Sprintf("%.1f ms", Millis(d))
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < 10*time.Second:
		return fmt.Sprintf("%.2f s", d.Seconds())
	case d < time.Minute:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d < time.Hour:
		return fmt.Sprintf("%dm%02d", int(d.Minutes()), int(d.Seconds())%60)
	case d < 100*time.Hour:
		return fmt.Sprintf("%dh%02d", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%dd", int(d.Hours())/24)
}

// DurationMillis is like [Duration] for a number of milliseconds.
func DurationMillis(ms float64) string {
	return Duration(time.Duration(ms * float64(time.Millisecond)))
}

// Age formats the time from t to now like [Duration], but without fractions of a second.
func Age(now, t time.Time) string {
	age := max(now.Sub(t), 0)
	if age < time.Minute {
		return fmt.Sprintf("%ds", int(age.Seconds()))
	}
	return Duration(age)
}

// Seconds formats a number of seconds, such as "6.2s" or "3m07". Negative and unknown values become
// a dash.
func Seconds(s float64) string {
	switch {
	case math.IsNaN(s) || s < 0 || s > 1e9:
		return "–"
	case s < 9.95: // larger values would be rounded to "10.0s"
		return fmt.Sprintf("%.1fs", s)
	case s < 60:
		return fmt.Sprintf("%.0fs", s)
	}
	return Duration(time.Duration(s * float64(time.Second)))
}

// CoarseDuration formats a duration in at most two units, such as "18s", "1m58s" or "3d4h".
func CoarseDuration(d time.Duration) string {
	const (
		minute = 60
		hour   = 60 * minute
		day    = 24 * hour
	)
	s := int64(d / time.Second)
	switch {
	case s < minute:
		return fmt.Sprintf("%ds", s)
	case s < hour:
		return fmt.Sprintf("%dm%02ds", s/minute, s%minute)
	case s < day:
		return fmt.Sprintf("%dh%02dm", s/hour, s%hour/minute)
	default:
		return fmt.Sprintf("%dd%dh", s/day, s%day/hour)
	}
}
