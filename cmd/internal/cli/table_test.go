package cli

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/tui/component"
)

func TestTable(t *testing.T) {
	long := strings.Repeat("ap-southeast-2.", 12) + "tenant-00"
	write := func(width int) []string {
		var out bytes.Buffer
		tb := NewFittedTable(&out, width)
		fmt.Fprintf(tb, "QUEUE\tDEPTH\tDEAD\tNOTE\n日本\t1\t0\t\n%s10\t12345\t0\twaits\n%s11\t7\t0\t\n", long, long)
		require.NoError(t, tb.Flush())
		return strings.Split(out.String(), "\n")
	}
	all := write(0)
	require.Contains(t, all[2], long+"10  12345  0     waits", "nothing is cut where nobody counts cells")
	require.Equal(t, component.Width(all[1][:strings.Index(all[1], "1")]), strings.Index(all[0], "DEPTH"),
		"a Chinese letter fills two cells")
	narrow := write(38)
	require.NotContains(t, narrow[0], "DEAD", "zeros tell nothing")
	require.Regexp(t, `^ap-.*….*tenant-0010  12345  waits$`, narrow[2])
	require.NotEqual(t, strings.Fields(narrow[2])[0], strings.Fields(narrow[3])[0])
	for _, l := range narrow {
		require.LessOrEqual(t, component.Width(l), 38)
	}
}
