package rootcmd

import (
	"strings"
	"testing"

	"baton/cmd/batontest"
	"baton/cmd/internal/cli"
)

// A command refuses a kind of destination that it cannot handle, before it contacts a broker.
func TestCommandsRefuseOtherKindsOfDestinations(t *testing.T) {
	isolate(t)
	invalid := []string{"/queue/", "queue://", "/topics/a", "stomp://a:1", "/temp-queue/a", "/temp-topic/a", "a,/temp-queue/b"}
	notQueues := []string{"/topic/a", "topic://a", "a,b", "temp-queue://a", "/remote-temp-queue/a"}
	const cluster = " --endpoints 127.0.0.1:1 --timeout 1s"
	const forward = " --uri 127.0.0.1:1 --to 127.0.0.1:2 --timeout 1s"
	refused := map[string][]string{
		"send NAME --body x" + cluster:              {"durable:a:b", "/topic/a.>"},
		"receive NAME" + cluster:                    {"durable:a:b", "temp-queue://a"},
		"queue forward NAME" + forward:              {"durable:a:b", "temp-queue://a", "a.>"},
		"queue forward q --to-queue NAME" + forward: {"durable:a:b", "/remote-temp-queue/a", "a.>", "/queue/temp-queue://a"},
		"queue move q --to NAME" + cluster:          notQueues,
		"schedule list --queue NAME" + cluster:      notQueues,
		"schedule delete --queue NAME" + cluster:    notQueues,

		"queue migrate NAME --from tcp://127.0.0.1:1 --to tcp://127.0.0.1:2": {"durable:a:b", "topic://a", "/queue/topic://a"},
	}
	for _, verb := range []string{"info", "browse", "dead-letters", "pause", "resume", "purge", "delete", "retry"} {
		refused["queue "+verb+" NAME"+cluster] = notQueues
	}
	for line, names := range refused {
		for _, name := range batontest.Sample(append(names, invalid...), 4) {
			expect(t, strings.Replace(line, "NAME", name, 1), cli.ExitUsage, `"`+name+`"`)
		}
	}
}
