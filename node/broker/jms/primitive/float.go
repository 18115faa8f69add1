package primitive

import (
	"math"
	"strconv"
	"strings"
)

// FormatFloat formats f as Java does, for example 1.0, 0.001 and 1.0E10. bits is 32 or 64.
func FormatFloat(f float64, bits int) string {
	switch {
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	case math.IsNaN(f):
		return "NaN"
	}

	magnitude := math.Abs(f)
	isModerate := 1e-3 <= magnitude && magnitude < 1e7
	if f == 0 || isModerate {
		return withFraction(strconv.FormatFloat(f, 'f', -1, bits))
	}
	mantissa, exponent, _ := strings.Cut(strconv.FormatFloat(f, 'e', -1, bits), "e")
	n, _ := strconv.Atoi(exponent) // drops the plus sign and leading zeros
	return withFraction(mantissa) + "E" + strconv.Itoa(n)
}

// withFraction appends ".0" to a number that has no decimal point.
func withFraction(number string) string {
	if strings.Contains(number, ".") {
		return number
	}
	return number + ".0"
}
