// Package bytesize parses and prints the byte sizes of flags, environment variables and
// configuration files.
//
// A size is a number with an optional unit, such as 1048576, 64MiB, 500MB or "1.5 GiB". KiB, MiB,
// GiB and TiB are powers of 1024. kB, MB, GB and TB are powers of 1000. Units are case-insensitive
// and the final B is optional, so 64Mi is 64MiB and 64m is 64MB.
package bytesize

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
)

// Number formats that go-humanize does not accept.
var (
	goInteger  = regexp.MustCompile(`^(0[xob][[:xdigit:]_]+|[1-9][0-9]*_[0-9_]+)$`)
	scientific = regexp.MustCompile(`^[0-9.]+e[+-]?[0-9]+`)
)

// Parse returns the number of bytes in a size, rounded down. The number may also be written as
// 1e6, 1_000_000 or 0x100000. Parse rejects negative sizes, sizes above math.MaxInt64, and commas,
// because 1,5GB could mean 1.5GB or 15GB.
func Parse(text string) (int64, error) {
	s := strings.ToLower(strings.TrimPrefix(strings.TrimSpace(text), "+"))
	if goInteger.MatchString(s) { // such as 1_000_000 or 0x100000
		n, err := strconv.ParseInt(s, 0, 64)
		if err == nil {
			return n, nil
		}
	}
	// Rewrite scientific notation as a plain decimal number.
	number := scientific.FindString(s)
	if f, err := strconv.ParseFloat(number, 64); err == nil {
		s = strconv.FormatFloat(f, 'f', -1, 64) + s[len(number):]
	}

	n, err := humanize.ParseBytes(s)
	overflows := n > math.MaxInt64 || (err != nil && strings.HasPrefix(err.Error(), "too large"))
	roundedToZero := n == 0 && strings.ContainsAny(s, "123456789") // 0 often means "no limit"
	switch {
	case strings.Contains(s, ","):
		return 0, fmt.Errorf("%q is not a size: commas are not allowed; write 1.5GB or 1500MB", text)
	case strings.HasPrefix(s, "-"):
		return 0, fmt.Errorf("%q is not a size: it must not be negative", text)
	case overflows:
		return 0, fmt.Errorf("%q is too large: a size must be less than 8EiB", text)
	case err != nil, roundedToZero:
		return 0, fmt.Errorf("%q is not a size: write a number of bytes, or use a unit as in 64MiB or 500MB", text)
	}
	return int64(n), nil
}

// Format returns the exact size in the largest unit that divides it, such as 64MiB or 500MB.
// Zero is "0".
func Format(n int64) string {
	if n == 0 {
		return "0"
	}
	for _, u := range units {
		if n%u.size == 0 {
			return fmt.Sprintf("%d%s", n/u.size, u.name)
		}
	}
	return fmt.Sprintf("%dB", n)
}

var units = []struct {
	name string
	size int64
}{
	{"TiB", humanize.TiByte},
	{"TB", humanize.TByte},
	{"GiB", humanize.GiByte},
	{"GB", humanize.GByte},
	{"MiB", humanize.MiByte},
	{"MB", humanize.MByte},
	{"KiB", humanize.KiByte},
	{"kB", humanize.KByte},
}

// Value is a pflag.Value that stores a size in an integer variable.
type Value[T int | int64] struct{ p *T }

// Flag sets *p to its default and returns a flag value that stores sizes in *p.
func Flag[T int | int64](p *T, defaultSize T) Value[T] {
	*p = defaultSize
	return Value[T]{p}
}

// Set parses text with [Parse] and stores the result.
func (v Value[T]) Set(text string) error {
	n, err := Parse(text)
	if err != nil {
		return err
	}
	if int64(T(n)) != n {
		return fmt.Errorf("%q is too large for this platform", text)
	}
	*v.p = T(n)
	return nil
}

func (v Value[T]) String() string { return Format(int64(*v.p)) }

// Type returns the name of the flag's argument in help output.
func (Value[T]) Type() string { return "bytes" }
