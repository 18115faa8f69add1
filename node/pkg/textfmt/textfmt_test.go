package textfmt_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/pkg/textfmt"
)

func TestDurations(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-1:                      "–",
		1400 * time.Microsecond: "1.4 ms",
		96 * time.Millisecond:   "96 ms",
		2140 * time.Millisecond: "2.14 s",
		187 * time.Second:       "3m07",
		8040 * time.Second:      "2h14",
		900 * time.Hour:         "37d",
	} {
		require.Equal(t, want, textfmt.Duration(d))
	}
	require.Equal(t, "–", textfmt.Seconds(math.NaN()))
	require.Equal(t, "6.2s", textfmt.Seconds(6.2))
	require.Equal(t, 1.234, textfmt.Millis(1234567))
	require.Equal(t, "1m58s", textfmt.CoarseDuration(118*time.Second))
}

func TestCount(t *testing.T) {
	require.Equal(t, "0 runs", textfmt.Count(0, "run"))
	require.Equal(t, "1 dead letter", textfmt.Count(1, "dead letter"))
	require.Equal(t, "1000 retries", textfmt.Count(uint64(1000), "retry"))
}

func TestWrapKeepsWordsIntact(t *testing.T) {
	require.Equal(t, []string{"use", "--base-port", "日本 ab", "c"}, textfmt.Wrap("use --base-port\n日本 ab c", 7))
	require.Empty(t, textfmt.Wrap(" ", 7))
}

func TestTableAlignsAndEscapes(t *testing.T) {
	var out strings.Builder
	table := textfmt.NewTable(&out)
	fmt.Fprint(table, "  name\tn\n  日本語\t1\t\x1b[2J\n")
	require.NoError(t, table.Flush())
	require.Regexp(t, `^  name    n\n  日本語  1  \\\w+\[2J\n$`, out.String())
}
