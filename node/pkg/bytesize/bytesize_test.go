package bytesize_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/pkg/bytesize"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]int64{
		"0":                   0,
		"0B":                  0,
		"0.0MiB":              0,
		"1048576":             1 << 20,
		"+5":                  5,
		"010":                 10,
		"17B":                 17,
		"64MiB":               64 << 20,
		"64 MiB":              64 << 20,
		" 2TiB ":              2 << 40,
		"64mi":                64 << 20,
		"1.5GiB":              3 << 29,
		".5KiB":               512,
		"500MB":               500e6,
		"1kB":                 1000,
		"1KB":                 1000,
		"1k":                  1000,
		"64m":                 64e6,
		"1e6":                 1e6,
		"1.5E+3kB":            1.5e6,
		"1_000_000":           1e6,
		"0x1B":                27,
		"0o20":                16,
		"0b11":                3,
		"9223372036854775807": math.MaxInt64,
	} {
		got, err := bytesize.Parse(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
}

func TestParseRejectsInvalidSizes(t *testing.T) {
	for want, texts := range map[string][]string{
		"commas":        {"1,5GB", "1,000", ","},
		"negative":      {"-1", "-1MiB", "-0x10"},
		"too large":     {"9223372036854775808", "8EiB", "16EiB", "99999999999999 TiB", "1e30", "99999999999999999999999"},
		"is not a size": {"", "MiB", "plenty", "NaN", "Inf", "1.2.3", "5 bytes", "1MiB2", "0.5", "1e999", "0x8000000000000000"},
	} {
		for _, text := range texts {
			_, err := bytesize.Parse(text)
			require.ErrorContains(t, err, want, text)
		}
	}
}

func TestFlagRoundTrips(t *testing.T) {
	for _, text := range []string{"0", "1B", "1025B", "1kB", "64KiB", "500MB", "1536MiB", "10GiB", "3TB", "9223372036854775807B"} {
		s := bytesize.Flag(new(int64), 7)
		require.NoError(t, s.Set(text))
		require.Equal(t, text, s.String())
	}
}
