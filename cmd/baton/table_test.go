package main

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/admin/adminapi"
	"baton/tui/component"
)

func TestTable(t *testing.T) {
	long := strings.Repeat("ap-southeast-2.", 12) + "tenant-00"
	write := func(width int) []string {
		var out bytes.Buffer
		tb := &table{to: &out, width: width}
		fmt.Fprintf(tb, "QUEUE\tDEPTH\tDEAD\tNOTE\n日本\t1\t0\t\n%s10\t12345\t0\twaits\n%s11\t7\t0\t\n", long, long)
		require.NoError(t, tb.Flush())
		return strings.Split(out.String(), "\n")
	}
	all := write(0)
	require.Contains(t, all[2], long+"10  12345  0     waits", "nothing is cut where nobody counts cells")
	require.Equal(t, component.Width(all[1][:strings.Index(all[1], "1")]), strings.Index(all[0], "DEPTH"), "a Chinese letter fills two cells")
	narrow := write(38)
	require.NotContains(t, narrow[0], "DEAD", "zeros tell nothing")
	require.Regexp(t, `^ap-.*….*tenant-0010  12345  waits$`, narrow[2])
	require.NotEqual(t, strings.Fields(narrow[2])[0], strings.Fields(narrow[3])[0])
	for _, l := range narrow {
		require.LessOrEqual(t, component.Width(l), 38)
	}
}

func TestQueuesChosen(t *testing.T) {
	var all []scheduledQueue
	for i, name := range []string{"Orders", "payments", "orders.eu", "audit"} {
		all = append(all, scheduledQueue{Queue: adminapi.Queue{Name: name, Depth: uint64(10 * i), OldestMS: int64(100 - i)}})
	}
	for _, c := range []struct {
		list queueList
		want string
	}{
		{queueList{sort: "name"}, "Orders audit orders.eu payments"},
		{queueList{sort: "-name", top: 1}, "payments"},
		{queueList{sort: "depth", top: 2}, "audit orders.eu"},
		{queueList{sort: "-depth", match: "ORD"}, "Orders orders.eu"},
		{queueList{sort: "oldest", match: "nobody"}, ""},
	} {
		var got []string
		for _, q := range c.list.chosen(append([]scheduledQueue(nil), all...)) {
			got = append(got, q.Name)
		}
		require.Equal(t, c.want, strings.Join(got, " "))
	}
}

func TestBodiesAreShownAsTheyAre(t *testing.T) {
	var out bytes.Buffer
	require.NoError(t, printMessage(&out, adminapi.Message{Ref: "4-1", ID: "n1-1", Timestamp: time.Unix(0, 0).UnixMilli(),
		Text: "{\"order\": \"東京\"}\n\x1b[2J\u202e", Headers: []adminapi.Header{{Name: "type", Value: "a\tb"}}}))
	require.Contains(t, out.String(), "\ttype: a\\tb\n\t{\"order\": \"東京\"}\n\t\\x1b[2J\\u202e\n")
}
