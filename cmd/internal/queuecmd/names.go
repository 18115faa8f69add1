package queuecmd

import (
	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/pkg/escape"
)

// parseQueue returns the name of the queue or durable subscription in a command-line value. source names
// the argument or flag in the usage error.
func parseQueue(source, value string) (string, error) {
	name, err := destination.ParseQueue(escape.ParseName(value))
	if err != nil {
		return "", cli.UsageError("%s %q: %w", source, value, err)
	}
	return name, nil
}

// parseQueueFlag is like parseQueue for the optional flag --queue. It returns "" if the flag has no value.
func parseQueueFlag(value string) (string, error) {
	if value == "" {
		return "", nil
	}
	return parseQueue("--queue", value)
}

// onQueue is like [cli.OperatorFlags.OnLeader] for a command whose argument is a queue. It parses the
// argument before it contacts the cluster.
func onQueue(
	operator *cli.OperatorFlags, do func(cmd *cobra.Command, admin *adminapi.Client, queue string) error,
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		queue, err := parseQueue("QUEUE", args[0])
		if err != nil {
			return err
		}
		admin, err := operator.Leader(cmd.Context())
		if err != nil {
			return err
		}
		return do(cmd, admin, queue)
	}
}

// A destinationRule returns the reason why a command cannot use a destination, or "" if it can.
type destinationRule func(destination.Destination) string

// parseDestinations returns the destinations in a command-line value. It returns a usage error unless the
// rule accepts all of them. source names the argument or flag in that error.
func parseDestinations(source, value string, rule destinationRule) ([]destination.Destination, error) {
	list, err := destination.ParseInput(escape.ParseName(value))
	if err != nil {
		return nil, cli.UsageError("%s %q: %w", source, value, err)
	}
	for _, d := range list {
		if reason := rule(d); reason != "" {
			return nil, cli.UsageError("%s %q names a %s: %s", source, value, d.Noun(), reason)
		}
	}
	return list, nil
}

// parseDestination is like parseDestinations, but returns the destinations in STOMP notation.
func parseDestination(source, value string, rule destinationRule) (string, error) {
	list, err := parseDestinations(source, value, rule)
	return destination.Join(list), err
}

// forSend is the rule of "send". It accepts the temporary destination of another connection, such as the
// reply-to header of a request. The broker decides on a queue wildcard, which can name a consumer group.
func forSend(d destination.Destination) string {
	switch {
	case d.IsSubscription():
		return "send to its topic, or return its dead letters with baton queue retry"
	case d.Temporary() && !d.Remote():
		return "its messages would be lost when the command ends; specify a queue or a topic"
	case d.IsTopic() && d.Pattern:
		return "specify a single topic"
	}
	return ""
}

// forReceive is the rule of "receive", and for the source of "queue forward".
func forReceive(d destination.Destination) string {
	switch {
	case d.IsSubscription():
		return "only its client can receive from it; use baton queue browse, or baton queue move to take its messages"
	case d.Temporary():
		return "only the connection that created it can receive from it; specify a queue or a topic"
	}
	return ""
}

// forForwardTarget is the rule for the target of "queue forward".
func forForwardTarget(d destination.Destination) string {
	switch {
	case d.Temporary():
		return "its messages would be lost when its connection ends; specify a queue or a topic"
	case d.Pattern:
		return "specify a single queue or topic with --to-queue, or use baton queue migrate to keep the queue names"
	case jms.HasScheme(d.Name):
		return "ActiveMQ would read its name as another destination; specify another name with --to-queue"
	}
	return forSend(d)
}

// forMigrate is the rule of "queue migrate".
func forMigrate(d destination.Destination) string {
	switch {
	case d.Kind != destination.Queue || d.IsSubscription():
		return "cannot migrate it; specify a queue or a queue pattern, or use baton queue forward for a topic"
	case jms.HasScheme(d.Name):
		return "OpenWire would read its name as another destination; rename it with baton queue move"
	}
	return ""
}
