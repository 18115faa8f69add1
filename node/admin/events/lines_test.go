package events_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/events"
	"baton/node/adminapi"
)

func TestLines(t *testing.T) {
	var l events.Lines
	require.Empty(t, l.After(0))
	fmt.Fprint(&l, "a\nb\n")
	fmt.Fprint(&l, "c\n")
	require.Equal(t, []adminapi.LogLine{{Seq: 2, Text: "b"}, {Seq: 3, Text: "c"}}, l.After(1))
	require.Empty(t, l.After(3))
	require.Len(t, l.After(4), 3, "a number of an earlier process")
	for i := range 1500 {
		fmt.Fprintln(&l, i, strings.Repeat("x", 5000))
	}
	list := l.After(2)
	require.Len(t, list, 1000, "the oldest are gone")
	require.EqualValues(t, 504, list[0].Seq)
	require.True(t, strings.HasPrefix(list[0].Text, "500 "))
	require.Len(t, list[0].Text, 4096)
}
