package queuecmd

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/client"
	"baton/node/client/shovel"
	"baton/node/pkg/textfmt"
)

var errSameBroker = cli.UsageError("--from and --to are the same broker")

const migrateHelp = `Move queued messages from one broker to another, keeping the queue names. The command prints the message
count for each queue. QUEUE is a name or a pattern such as orders.>. Without QUEUE, all queues are moved.
The command uses OpenWire, so a message keeps its ID, type, properties, original destination, failure cause
and redelivered flag. A Baton target does not apply its routes and expiry policies to migrated messages.
If a queue has either and the target has a users file, the user needs the permission bypass for that queue.

A message is acknowledged at the source after the target has confirmed that message. Each queue keeps its order.
ActiveMQ receives one message at a time, so its disk and the network latency limit the rate. The command reconnects
after a failure, and you can run it again after it was stopped or killed. Baton discards duplicate messages within
its --dedup-window. ActiveMQ detects a duplicate only while the first copy is still in the queue.

At the end, the command reports the messages that are left at the source and exits with 1 if there are any.
Examples are scheduled messages, messages in a paused queue, and messages that another consumer holds.
While it runs, it warns of each queue that is stuck.

Without QUEUE, the command also checks ActiveMQ's topics. To find the queues of wildcard consumers, it sends
an expired, empty message to each topic. No consumer receives that message. ActiveMQ does not report the
backlog of durable subscriptions, and can hide the wildcard queues of selector-aware virtual topics. If it
finds such a subscription or topic, the command exits with 1, unless you pass --allow-uncounted.`

func migrateCommand() *cobra.Command {
	var from, to migrateEndpoint
	var tlsFlags cli.TLSFlags
	var timeout time.Duration
	var allowUncounted bool
	opts := shovel.Options{CheckOnCancel: true}
	c := &cobra.Command{
		Use:   "migrate [QUEUE...]",
		Short: "Move queues between ActiveMQ and Baton over OpenWire",
		Long:  migrateHelp,
		Example: "  baton queue migrate --from tcp://activemq:61616 --to 'failover:(tcp://n1:61616,tcp://n2:61616,tcp://n3:61616)'\n" +
			"  baton queue migrate 'orders.>' --from tcp://n1:61616 --to tcp://activemq:61616 --idle 0",
		RunE: func(cmd *cobra.Command, args []string) error {
			cli.IgnoreSIGPIPE()
			from.Timeout = timeout
			markIfEndless(cmd, &opts)
			from.Warn = newWarningPrinter(cmd)
			to.Timeout = timeout
			to.Warn = newWarningPrinter(cmd)
			if err := from.parse("from", tlsFlags); err != nil {
				return err
			}
			if err := to.parse("to", tlsFlags); err != nil {
				return err
			}
			if shareAddress(from.Addresses, to.Addresses) {
				return errSameBroker
			}

			queues, err := migrateQueues(args)
			if err != nil {
				return err
			}
			describe := func() (cli.Effect, error) {
				if err := checkMigration(cmd, from.Endpoint, to.Endpoint); err != nil {
					return cli.Effect{}, err
				}
				return cli.Effectf("This moves the messages of the queues that match %s from %s to %s.",
					quoteQueues(queues), hostsOf(from.uri), hostsOf(to.uri)), nil
			}
			proceed, err := cli.Confirm(cmd, describe)
			if !proceed {
				return err
			}

			return runMigration(cmd, from.Endpoint, to.Endpoint, queues, opts, allowUncounted)
		},
	}
	from.addFlags(c, "from", "source")
	to.addFlags(c, "to", "target")
	tlsFlags.AddFlags(c)
	cli.AddOutputFlag(c)
	cli.Annotate(c, cli.Unattended)
	cli.AddConfirmFlags(c)
	c.Flags().DurationVar(&opts.Idle, "idle", 5*time.Second, "stop when no message arrives for this long; 0 means never")
	c.Flags().DurationVar(&timeout, "timeout", 30*time.Second, "how long to wait for a broker to accept a connection or to respond")
	c.Flags().BoolVar(&allowUncounted, "allow-uncounted", false,
		"only warn of backlogs that ActiveMQ does not report, such as those of durable subscriptions")
	return c
}

// checkMigration connects to both brokers, and returns the error with which runMigration would refuse to start.
func checkMigration(cmd *cobra.Command, from, to shovel.Endpoint) error {
	target := &shovel.OpenWireTarget{Endpoint: to}
	defer target.Close()
	sameBroker, err := shovel.SameOpenWireBroker(cmd.Context(), &shovel.OpenWireSource{Endpoint: from}, target)
	if sameBroker {
		return errSameBroker
	}
	return shovelOutcome(cmd, shovel.Backlog{}, err)
}

// runMigration moves the messages of the queues and prints the report. It fails if both endpoints belong
// to the same broker.
func runMigration(cmd *cobra.Command, from, to shovel.Endpoint, queues []string, opts shovel.Options, allowUncounted bool) error {
	source := &shovel.OpenWireSource{Endpoint: from, Queues: queues}
	defer source.Close()
	target := &shovel.OpenWireTarget{Endpoint: to}
	defer target.Close()
	sameBroker, err := shovel.SameOpenWireBroker(cmd.Context(), source, target)
	if sameBroker {
		return errSameBroker
	}
	if err != nil {
		return reportMigration(cmd, queues, shovel.Result{}, err)
	}

	result, err := runShovel(cmd, source, target, opts, "moved") // the report includes a partial result
	if allowUncounted {
		result.Backlog = excludeUncounted(result.Backlog)
	}
	return reportMigration(cmd, queues, result, err)
}

// reportMigration prints the result of a migration that ended with err, and returns the command's
// error.
func reportMigration(cmd *cobra.Command, queues []string, result shovel.Result, err error) error {
	if err != nil {
		return printMigration(cmd, result, shovelOutcome(cmd, result.Backlog, err))
	}
	if len(result.Backlog.Left) == 0 {
		warnOfEmptyQueues(newWarningPrinter(cmd), queues, result)
	}
	outcome := shovelOutcome(cmd, result.Backlog, nil) // an error if any backlog is left
	if slices.ContainsFunc(result.Backlog.Left, isUncounted) {
		outcome = fmt.Errorf("%w\nAfter you have verified that each backlog of unknown size is empty, pass --allow-uncounted", outcome)
	}
	return printMigration(cmd, result, outcome)
}

func isUncounted(b adminapi.Backlog) bool { return b.Unknown }

// excludeUncounted turns the backlogs of unknown size into warnings.
func excludeUncounted(backlog shovel.Backlog) shovel.Backlog {
	for _, b := range backlog.Left {
		if isUncounted(b) {
			backlog.Unchecked = append(backlog.Unchecked, "The "+b.Place+" were not checked.")
		}
	}
	backlog.Left = slices.DeleteFunc(backlog.Left, isUncounted)
	return backlog
}

// migrateEndpoint holds the flags and the connection settings of a migration's source or target
// broker.
type migrateEndpoint struct {
	uri, login, passcodeFile string
	shovel.Endpoint
}

func (e *migrateEndpoint) addFlags(c *cobra.Command, flag, role string) {
	c.Flags().StringVar(&e.uri, flag, "",
		role+" broker `address`: tcp://host:port, ssl://host:port or failover:(tcp://host:port,...) (required)")
	c.Flags().StringVar(&e.login, flag+"-login", "", "`user` name at the "+role+" broker")
	c.Flags().StringVar(&e.passcodeFile, flag+"-passcode-file", "", "`file` containing the password of --"+flag+"-login")
}

// parse fills in the addresses, the credentials and the TLS configuration from the flags.
func (e *migrateEndpoint) parse(flag string, tlsFlags cli.TLSFlags) error {
	if e.uri == "" {
		return cli.UsageError("--%s is missing: specify a broker, as in --%s tcp://host:61616", flag, flag)
	}
	uri, err := client.ParseURI(e.uri)
	if err != nil {
		return cli.UsageError("--%s: %w", flag, err)
	}
	err = cli.CheckLogin(flag+"-", e.login)
	if err != nil {
		return err
	}
	e.Addresses = uri.Addresses
	e.Config.ConnectTimeout = uri.ConnectTimeout
	e.Config.Login = cmp.Or(e.login, uri.Login)
	e.Config.Passcode = uri.Passcode
	e.Config.LoginHint = loginHint(flag + "-")
	if e.passcodeFile != "" {
		e.Config.Passcode, err = cli.ReadSecret(flag+"-passcode-file", e.passcodeFile)
		if err != nil {
			return err
		}
	}
	if uri.Secure {
		keys, err := tlsFlags.Keys()
		if err != nil {
			return err
		}
		e.Config.TLS = &tls.Config{}
		if keys != nil {
			e.Config.TLS = cli.OmitUnacceptedCert(keys.ClientConfig())
		}
	}
	return nil
}

// migrateQueues returns the names and patterns that the arguments select. Without arguments, it returns
// the pattern that matches all queues.
func migrateQueues(args []string) (queues []string, err error) {
	for _, arg := range args {
		list, err := parseDestinations("QUEUE", arg, forMigrate)
		if err != nil {
			return nil, err
		}
		for _, d := range list {
			queues = append(queues, d.Name)
		}
	}
	if len(queues) == 0 {
		return []string{">"}, nil
	}
	return queues, nil
}

// quoteQueues returns the names and patterns as one comma-separated list in double quotes.
func quoteQueues(queues []string) string {
	var parts []string
	for _, queue := range queues {
		parts = append(parts, destination.FormatQueue(queue))
	}
	return destination.Quote(strings.Join(parts, ","))
}

// warnOfEmptyQueues prints a warning for each name or pattern for which no message was moved. This
// is not an error, because a repeated migration finds empty queues.
func warnOfEmptyQueues(warn func(string), queues []string, result shovel.Result) {
	moved := slices.Collect(maps.Keys(result.ByQueue))
	for _, queue := range queues {
		matches := func(name string) bool { return destination.Matches(queue, name) }
		if slices.ContainsFunc(moved, matches) {
			continue
		}
		if isPattern, _ := destination.CheckName(queue); isPattern {
			warn(fmt.Sprintf("no queue that matches %s has messages at the source", destination.DisplayQueue(queue)))
		} else {
			warn(fmt.Sprintf("queue %s is empty or does not exist at the source", destination.DisplayQueue(queue)))
		}
	}
}

// printMigration prints the result as text or JSON, and returns err.
func printMigration(cmd *cobra.Command, result shovel.Result, err error) error {
	if !cli.WantsJSON(cmd) {
		return errors.Join(err, printMoved(cmd.OutOrStdout(), result))
	}
	queues := map[string]int{} // never nil, so that JSON shows an object
	for name, n := range result.ByQueue {
		queues[destination.EscapeQueue(name)] = n
	}
	summary := map[string]any{
		"moved":  result.Stored,
		"queues": queues,
		"left":   remainingBacklog(result),
	}
	return printSummary(cmd, summary, err, "")
}

// printMoved prints the number of moved messages for each queue, and the total.
func printMoved(out io.Writer, result shovel.Result) error {
	w := textfmt.NewTable(out)
	for _, name := range slices.Sorted(maps.Keys(result.ByQueue)) {
		fmt.Fprintf(w, "%s\t%d\n", destination.DisplayQueue(name), result.ByQueue[name])
	}
	fmt.Fprintf(w, "moved\t%d\n", result.Stored)
	return w.Flush()
}
