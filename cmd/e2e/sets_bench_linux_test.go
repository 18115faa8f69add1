package e2e

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/client"
	"baton/node/client/feed"
	"baton/node/protocol/stomp"
	"baton/tui/operation"
)

// BenchmarkSets times the console's actions on sets, including their previews. Its conditions and its metrics are those
// of BenchmarkCommands. The actions on messages have messagesPerQueue times as many items.
func BenchmarkSets(b *testing.B) {
	for _, n := range []int{200, 2000} {
		b.Run(fmt.Sprintf("items=%d", n), func(b *testing.B) {
			r := setRun{commandRun: newCommandRun(b)}
			credentials := adminapi.HTTPConfig{Credentials: adminapi.Credentials{Token: "s3cret"}}
			r.admin = &adminapi.Client{Address: r.c.AdminAddresses()[leaderOf(b, r.c)], HTTP: adminapi.NewHTTPClient(credentials)}
			r.timeQueueSets(n)
			r.timeMessageSets(n * messagesPerQueue)
			r.timeClientSets(n)
		})
	}
}

// A setRun adds the console's connection to a commandRun.
type setRun struct {
	*commandRun
	admin *adminapi.Client
}

// action is a step that runs a preview and its plan. The action must be complete, and its summary must match a pattern.
func (r setRun) action(name string, preview operation.Preview, format string, args ...any) (result operation.Result) {
	r.step(name, func(b *testing.B) {
		plan, err := preview(b.Context(), r.admin, func(string) {})
		require.NoError(b, err)
		result = plan.Run(b.Context(), r.admin, func(string) {})
		require.Empty(b, result.Left)
		require.Regexp(b, fmt.Sprintf(format, args...), result.Summary)
	})
	return result
}

func withoutPreview(plan *operation.Plan) operation.Preview {
	return func(context.Context, *adminapi.Client, operation.Report) (*operation.Plan, error) { return plan, nil }
}

func (r setRun) timeQueueSets(n int) {
	var queues []string
	for i := range n {
		queues = append(queues, fmt.Sprint("tmp.", i))
	}
	queue := func(i int) string { return "/queue/" + queues[i%n] }
	r.step("send", func(b *testing.B) { r.send(b, n*messagesPerQueue, queue, nil) })
	r.action("pause", withoutPreview(operation.SetPaused(queues, true)), "paused %d queues", n)
	r.action("resume", withoutPreview(operation.SetPaused(queues, false)), "resumed %d queues", n)
	r.action("delete", operation.DeleteQueues(queues), "deleted %d queues", n)
}

// CheckLoad implements [operation.Loader].
func (r setRun) CheckLoad(context.Context, string) (client.Peer, error) { return client.Peer{}, nil }

// Load implements [operation.Loader].
func (r setRun) Load(ctx context.Context, queue string, messages io.Reader, progress func(int)) (feed.Loaded, error) {
	conn, err := client.New(client.Config{Addresses: r.c.StompAddresses(), Resend: true, Shovel: true})
	require.NoError(r.b, err)
	defer conn.Close()
	sender := feed.NewSender(conn, feed.Config{To: "/queue/" + queue, Progress: progress})
	err = sender.Load(ctx, messages)
	return sender.Loaded(), err
}

func (r setRun) timeMessageSets(n int) {
	create := func(queue string, fill func(io.Writer) error) (string, error) {
		base := filepath.Join(r.b.TempDir(), queue)
		file, err := os.Create(base + "." + operation.ExportExt)
		require.NoError(r.b, err)
		defer file.Close()
		return base, fill(file)
	}
	r.send(r.b, n, func(int) string { return "/queue/new" }, nil)
	r.action("move", operation.Move(operation.Messages{Queues: []string{"new"}}, "all"), "moved %d messages", n)
	all := operation.Messages{Queues: []string{"all"}}
	saved := r.action("save", withoutPreview(operation.Export(all, create)), "%d messages", n).Saved
	r.action("load", operation.Load(saved[0], r), "loaded %d messages", n)
	all.Filter.Text = "xxx"
	r.action("purge-text", operation.Purge(all), "deleted %d messages", 2*n)

	r.send(r.b, n, func(int) string { return "/queue/all" }, delayHeader)
	find := func(ctx context.Context, _ operation.Report) (list []adminapi.Schedule, err error) {
		page := adminapi.SchedulePage{}
		for more := true; more && err == nil; more = page.Next != "" {
			page, err = r.admin.Schedules(ctx, adminapi.ListSchedules{After: page.Next, Limit: adminapi.BrowseLimitMax})
			list = append(list, page.Schedules...)
		}
		return list, err
	}
	r.action("unschedule", operation.DeleteSchedules(find), "deleted %d scheduled messages", n)
}

func (r setRun) timeClientSets(n int) {
	var names []sets.SubscriptionName
	for i := range n {
		name := sets.SubscriptionName{ClientID: strconv.Itoa(i), Name: "news"}
		conn, err := client.Connect(within(r.b), client.Config{Addresses: r.c.StompAddresses(), ClientID: name.ClientID, HeartBeat: -1})
		require.NoError(r.b, err)
		defer conn.Close()
		conn.Start(func(*stomp.Frame) {})
		subscribe := frameOf(stomp.CmdSubscribe, nil, "id", "1", "destination", "/topic/news", "activemq.subscriptionName", name.Name)
		require.NoError(r.b, conn.Request(r.b.Context(), subscribe))
		names = append(names, name)
	}
	list, err := r.admin.Connections(r.b.Context(), "")
	require.NoError(r.b, err)
	r.action("disconnect", withoutPreview(operation.Disconnect(list, list, time.Hour)), "disconnected %d connections", n)
	r.command("unblock", "client unblock --host 127.0.0.1 --yes", 1, "lifted %d blocks", n)
	require.Eventually(r.b, func() bool {
		list, err := r.admin.Connections(r.b.Context(), "")
		return err == nil && len(list) == 0
	}, patience, 10*time.Millisecond, "the connections end")
	r.action("unsubscribe", operation.Unsubscribe(names), "deleted %d subscriptions", n)
}
