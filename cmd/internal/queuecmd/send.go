package queuecmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/client"
	"baton/node/client/feed"
	"baton/node/pkg/escape"
	"baton/zkclient/group"
)

// windowMax is the maximum value of --window. The stream separately limits the unconfirmed bytes.
const windowMax = 10000

// clientFlags holds the connection flags of the STOMP commands. They select a cluster through
// discovery, or any broker by its URI.
type clientFlags struct {
	cli.Target
	cli.LoginFlags
	uri        string
	timeout    time.Duration
	resend     bool
	onRetry    func(error) // see client.Config.OnRetry
	shovel     bool        // request the shovel extension
	discovered bool        // true if uri came from cluster discovery
}

func (f *clientFlags) addFlags(c *cobra.Command) {
	cli.AddClusterFlags(c, &f.Target)
	c.Flags().StringVar(&f.uri, "uri", "",
		"broker `address` to use instead of --zk: stomp://host:port, stomp+ssl://host:port, host:port,... "+
			"or failover:(stomp://host:port,...)")
	f.LoginFlags.AddFlags(c)
	cli.AddOutputFlag(c)
	c.Flags().DurationVar(&f.timeout, "timeout", 30*time.Second,
		"how long to wait for a broker that does not respond; 0 means no limit")
}

// dial creates a client. It prints a notice if no broker accepts the connection within two seconds,
// because the first message may wait until --timeout.
func (f *clientFlags) dial(cmd *cobra.Command) (*client.Client, error) {
	if err := f.resolveURI(cmd); err != nil {
		return nil, err
	}
	c, err := f.dialTo("uri", f.uri)
	if err != nil {
		return nil, err
	}
	time.AfterFunc(2*time.Second, func() {
		if c.Connections() == 0 && cmd.Context().Err() == nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "no broker is available at %s yet; waiting for up to %v\n", hostsOf(f.uri), f.timeout)
		}
	})
	return c, nil
}

// resolveURI sets f.uri to the cluster's client addresses, unless a broker URI was given.
// It rejects --uri together with --zk or --zk-path. After a discovery, it sets f.discovered.
func (f *clientFlags) resolveURI(cmd *cobra.Command) error {
	ctx := cmd.Context()
	if f.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, f.timeout)
		defer cancel()
	}

	if !f.discovered {
		if err := f.clearOverriddenURI(cmd.Flags()); err != nil {
			return err
		}
	}
	if f.uri != "" {
		return nil
	}

	// Discover the addresses.
	if err := f.Locate(cmd); err != nil {
		return err
	}
	secure := f.CA != ""
	addresses, err := f.discoverAddresses(ctx)
	if err != nil {
		return err
	}
	f.discovered = true
	if len(addresses) == 0 {
		return cli.Exit(cli.ExitUnreachable, fmt.Errorf("no node of the cluster at %s is reachable: see baton status", f.Path))
	}
	f.uri = strings.Join(addresses, ",")
	if secure {
		f.uri = "stomp+ssl://" + f.uri
	}
	return nil
}

// clearOverriddenURI clears f.uri, which may come from BATON_URI, if the command line has --zk, --zk-path
// or --endpoints. It rejects --uri together with --zk or --zk-path.
func (f *clientFlags) clearOverriddenURI(flags *pflag.FlagSet) error {
	for _, name := range []string{"zk", "zk-path"} {
		if !cli.OnCommandLine(flags, name) {
			continue
		}
		if cli.OnCommandLine(flags, "uri") {
			return cli.UsageError("--uri and --%s cannot be used together", name)
		}
		f.uri = ""
	}
	if cli.OnCommandLine(flags, "endpoints") {
		f.uri = ""
	}
	return nil
}

// discoverAddresses adds the credentials to f.Target, and returns the STOMP addresses of the cluster.
func (f *clientFlags) discoverAddresses(ctx context.Context) ([]string, error) {
	operator := cli.OperatorFlags{Target: f.Target, LoginFlags: f.LoginFlags}
	if err := operator.Authenticate(); err != nil { // without ZooKeeper, the addresses come from the admin API
		return nil, err
	}
	f.Target = operator.Target

	snap, err := cli.ReadTree(ctx, f.Target)
	addresses := cli.ClientAddresses(snap)
	// A send-only user cannot read the status of a node, but still learns its address.
	onlyStatusDenied := errors.Is(err, adminapi.ErrDenied) && len(addresses) > 0
	if err != nil && !onlyStatusDenied {
		return nil, err
	}
	if snap.Cluster == nil {
		return addresses, nil
	}
	isLeader := func(m group.Member) bool { return m.Data.Node == snap.Cluster.Leader }
	if slices.ContainsFunc(snap.Members, isLeader) {
		return addresses, nil
	}

	// A leader may serve without a ZooKeeper session.
	cluster, _ := cli.Discover(ctx, f.Target)
	for _, n := range cluster.Nodes {
		address := n.Member.Data.Clients
		if address != "" && !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	return addresses, nil
}

// dialTo creates a client for a broker URI. The flag is "uri", or "to" for a target of "queue forward".
// It selects the names of the login flags and the TLS settings, and appears in error messages.
func (f *clientFlags) dialTo(flag, uri string) (*client.Client, error) {
	cfg, err := client.ParseURI(uri)
	if err != nil {
		return nil, cli.UsageError("--%s: %w", flag, err)
	}
	isForwardTarget := flag == "to"
	loginPrefix := ""
	if isForwardTarget {
		loginPrefix = "to-"
	}
	err = cli.CheckLogin(loginPrefix, f.Login)
	if err != nil {
		return nil, err
	}

	// The flags override the credentials in the URI.
	cfg.Login = cmp.Or(f.Login, cfg.Login)
	switch {
	case isForwardTarget && f.PasscodeFile != "":
		cfg.Passcode, err = cli.ReadSecret("to-passcode-file", f.PasscodeFile)
	case f.PasscodeFile != "" || f.discovered: // other brokers may need no password, or take it from the URI
		cfg.Passcode, err = f.Passcode()
	}
	if err != nil {
		return nil, err
	}

	if cfg.Secure {
		cfg.TLS, err = f.brokerTLS(cfg, isForwardTarget)
		if err != nil {
			return nil, err
		}
	}

	// Never send the password to a discovered address that would expose it, now or after a later discovery.
	exposesPassword := f.discovered && slices.ContainsFunc(cfg.Addresses, cfg.Exposes)
	if exposesPassword {
		return nil, cli.UsageError(
			"cannot send the password without TLS to discovered addresses: specify the cluster's --ca, or list the brokers with --uri",
		)
	}
	if f.discovered {
		cfg.Discover = func(ctx context.Context) []string {
			snap, _ := cli.ReadTree(ctx, f.Target) // the client retries discovery after an error
			return slices.DeleteFunc(cli.ClientAddresses(snap), cfg.Exposes)
		}
	}

	cfg.Resend = f.resend
	cfg.Shovel = f.shovel
	cfg.OnRetry = f.onRetry
	cfg.LoginHint = loginHint(loginPrefix)
	cfg.Timeout = cmp.Or(cfg.Timeout, f.timeout)
	return client.New(cfg)
}

// brokerTLS returns the TLS configuration for the secure addresses in cfg. It returns cfg.TLS unchanged
// for an explicit address without certificate flags.
func (f *clientFlags) brokerTLS(cfg client.Config, isForwardTarget bool) (*tls.Config, error) {
	keys, err := f.Keys()
	switch {
	case err != nil:
		return nil, err
	case f.discovered:
		certificateOnly := cfg.Login == ""
		identityErr := f.CheckIdentity()
		if identityErr != nil && certificateOnly {
			return nil, identityErr
		}
		return keys.DiscoveredClientConfig(), nil
	case keys != nil && isForwardTarget:
		return cli.OmitUnacceptedCert(keys.ClientConfig()), nil
	case keys != nil:
		return keys.ClientConfig(), nil
	}
	return cfg.TLS, nil
}

// loginHint names the login flags that have the given prefix.
func loginHint(prefix string) string {
	return fmt.Sprintf("to log in, pass --%slogin and --%[1]spasscode-file", prefix)
}

// clientError attaches an exit code to a STOMP client error.
func clientError(err error) error {
	if errors.Is(err, client.ErrNoServer) {
		return cli.Exit(cli.ExitUnreachable, fmt.Errorf("no broker is available: %w (see baton status)", err))
	}
	if errors.As(err, new(*tls.CertificateVerificationError)) { // only the system's CAs were trusted
		return fmt.Errorf("%w; if the broker has a private CA, pass its certificate with --ca", err)
	}
	return err
}

const sendHelp = `Send --body, --file, or each line of standard input, and wait until a quorum has
confirmed each message. QUEUE is a name or a destination such as /topic/news.
If a confirmation is lost in a failover, the message is sent again with the same
deduplication ID, so the queue stores it once.

JMS consumers receive a BytesMessage. For a TextMessage, add
--header amq-msg-type=text.

--load sends the messages that baton queue export or baton receive -o json has
printed, with their headers, JMS types and bodies. Each one gets a new message
ID, and loses its expiration time. --header replaces a header in every message.
The command stops at the first line that it cannot load, and reports the number
of that line.

A message that returns to the queue and the cluster of its export bypasses the
queue's routes, which it has already passed. If the queue has a route, this needs
the permission bypass. Any other load is an ordinary send. Expiry policies apply
to both.

In a node's container, add --login, because a node's certificate does not permit
sending. Pipe the password to --passcode-file /dev/stdin, and use --body.

Messages that are ready together are sent as a batch, and keep their order. If
the broker rejects a message, it stores no later one. After a timeout, the error
reports the messages that are in doubt. A broker other than Baton, a temporary
queue and a topic with non-durable subscribers receive one message at a time.

--window replaces the batches with that many unconfirmed messages. It is fast
with any broker and destination, and keeps the order. If the broker rejects a
message, it may already have stored later ones. The error reports their number.

To delay a message, set the header AMQ_SCHEDULED_DELAY to the delay in
milliseconds. baton schedule list shows the delayed messages.

--timeout also limits the wait for each confirmation, but not the upload. With
--timeout 0, the command waits while the leader lacks a quorum or the queue is full.`

// SendCommand returns the command "send".
func SendCommand() *cobra.Command {
	f := clientFlags{resend: true}
	var input sendInput
	var contentType string
	headers := headerFlag{}
	var window int
	var nonPersistent bool
	c := &cobra.Command{
		Use:   "send QUEUE",
		Short: "Send messages to a queue or topic",
		Long:  sendHelp,
		Example: "  baton send tasks --body hello\n" +
			"  baton send tasks --body later --header AMQ_SCHEDULED_DELAY=60000\n" +
			"  baton send tasks --file task.xml --content-type application/xml\n" +
			"  baton send tasks --load tasks.jsonl\n" +
			"  seq 1 1000 | baton send tasks",
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("window") && (window < 1 || window > windowMax) {
				return cli.UsageError("--window is %d: it must be between 1 and %d", window, windowMax)
			}
			if err := input.selectFlag(cmd); err != nil {
				return err
			}
			if err := checkHeaderNames(headers); err != nil {
				return err
			}
			to, err := parseDestinations("QUEUE", args[0], forSend)
			if err != nil {
				return err
			}
			source, err := input.open(cmd)
			if err != nil {
				return err
			}
			defer source.Close()
			// Without the shovel extension, the broker confirms a message for a missing temporary destination.
			f.shovel = slices.ContainsFunc(to, destination.Destination.Temporary)
			if input.flag == "load" {
				f.shovel = true
				if !cmd.Flags().Changed("content-type") {
					contentType = ""
				}
			}

			f.onRetry = newRetryReporter(cmd.ErrOrStderr())
			conn, err := f.dial(cmd)
			if err != nil {
				return err
			}
			defer conn.Close()
			cfg := feed.Config{
				To:      destination.Join(to),
				Headers: headersFromFlags(headers, contentType, nonPersistent),
				Timeout: f.timeout,
				Window:  window,
			}
			s := feed.NewSender(conn, cfg)
			switch input.flag {
			case "body", "file":
				err = sendAll(cmd.Context(), s, source, input.count)
			case "load":
				err = s.Load(cmd.Context(), source)
			default:
				err = sendStdin(cmd, s, source)
			}
			return f.reportSend(cmd, cfg.To, s.Loaded(), err)
		},
	}
	f.addFlags(c)
	input.addFlags(c)
	c.Flags().StringVar(&contentType, "content-type", "text/plain", "content `type` of the messages")
	c.Flags().Var(headers, "header", "one message header as `name=value`; repeat the flag for each header")
	c.Flags().IntVar(&window, "window", 0, "maximum number of unconfirmed messages (default: send batches)")
	c.Flags().BoolVar(&nonPersistent, "non-persistent", false, "send non-persistent messages")
	return c
}

// checkHeaderNames refuses a --header without a name, and one that would replace a part of the SEND frame.
func checkHeaderNames(headers map[string]string) error {
	for name := range headers {
		switch strings.TrimSpace(name) {
		case "":
			return cli.UsageError("--header has no name: specify name=value")
		case "destination", "content-length", "receipt", "transaction":
			return cli.UsageError("--header %s is not allowed, because the command controls this header: remove it", name)
		}
	}
	return nil
}

// headersFromFlags returns the headers that the flags of "send" set. A content type from --header takes
// precedence over contentType, which may be "".
func headersFromFlags(given headerFlag, contentType string, nonPersistent bool) map[string]string {
	headers := map[string]string{}
	if contentType != "" {
		headers["content-type"] = contentType
	}
	maps.Copy(headers, given)
	if nonPersistent {
		headers["persistent"] = "false"
	}
	return headers
}

// newRetryReporter returns a function that prints the broker's error before a retry. It does not
// print the same error twice in a row.
func newRetryReporter(w io.Writer) func(error) {
	lastText := ""
	return func(err error) {
		if refusal, ok := errors.AsType[client.RefusedError](err); ok && refusal.Text != lastText {
			lastText = refusal.Text
			fmt.Fprintf(w, "baton: not confirmed, retrying: %s\n", refusal.Text)
		}
	}
}

// reportSend prints the summary of a send that ended with err, and returns the command's error.
func (f *clientFlags) reportSend(cmd *cobra.Command, to string, count feed.Loaded, err error) error {
	if errors.Is(err, feed.ErrUnconfirmed) {
		err = fmt.Errorf("%w; %s", err, f.explainStall(cmd.Context()))
		err = cli.Exit(cli.ExitUnreachable, adminapi.WithCode(adminapi.CodeTimeout, err))
	}
	result := map[string]any{"sent": count.Sent, "destination": destination.EscapeInput(to)}
	line := fmt.Sprintf("%d sent to %s", count.Sent, destination.Display(to))
	if count.Restored > 0 {
		result["bypassed_routes"] = count.Restored
		line += "\n" + count.DescribeRestored()
	}
	return printSummary(cmd, result, clientError(err), line)
}

// explainStall returns the likely reason why a send was not confirmed.
func (f *clientFlags) explainStall(ctx context.Context) string {
	outage := ""
	if f.discovered {
		operator := cli.OperatorFlags{Target: f.Target, LoginFlags: f.LoginFlags}
		outage = operator.DescribeOutage(ctx)
	}
	return cmp.Or(outage, "the broker may be unreachable or lack a quorum, or the queue or the store may be full (see baton status)")
}

// printSummary prints the summary of a message transfer and returns err. Text goes to standard
// error, and JSON to standard output. The JSON has both the count and the error, because a transfer
// can partly succeed.
func printSummary(cmd *cobra.Command, result map[string]any, err error, line string) error {
	err = cli.CheckInterrupted(cmd, err)
	if !cli.WantsJSON(cmd) {
		fmt.Fprintln(cmd.ErrOrStderr(), escape.Lines(line))
		return err
	}
	if err != nil {
		result["error"] = err.Error()
		result["code"] = cli.ErrorCode(cmd, err)
	}
	return errors.Join(err, cli.Print(cmd, result, nil)) // JSON needs no text function
}
