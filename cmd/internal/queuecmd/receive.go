package queuecmd

import (
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/broker/destination"
	"baton/node/client"
	"baton/node/client/export"
	"baton/node/client/shovel"
	"baton/node/pkg/escape"
)

// ReceiveCommand returns the command "receive".
func ReceiveCommand() *cobra.Command {
	f := clientFlags{shovel: true}
	var opts shovel.Options
	c := &cobra.Command{
		Use:   "receive QUEUE",
		Short: "Receive and acknowledge messages",
		Long: `Print the body of each message on its own line, or one JSON object per line with
-o json. A message is acknowledged after it is written. If the output fails, the
remaining messages stay in the queue. A message that Baton redelivers after a
failover is not printed again. On a terminal, control characters in a body are
escaped. A pipe or a file receives the body unchanged. A JMS map or stream message
is printed as JSON. The command fails at a message whose body it cannot receive,
such as a JMS object message, and leaves that message in the queue.

On Linux, a message in a pipe is acknowledged after the reader has taken it, so
the command waits for the reader. On other systems and in a socket, it counts as
written at once. A reader that buffers its input, such as head or jq, loses
the messages in its buffer when it exits. To take only some messages, use --count.

The output of -o json is an export, which baton send --load can send again. It
has the headers, the types of JMS properties, and binary bodies. With -o json,
the command also fails at a map or stream message and at a header that JSON
cannot represent, and leaves that message in the queue.

` + topicSourceHelp + `

` + transferEndHelp,
		Example: "  baton receive tasks --count 10\n" +
			"  baton receive tasks --idle 1s -o json | jq .body\n" +
			"  baton receive tasks --idle 1s -o json >> tasks.jsonl",
		RunE: func(cmd *cobra.Command, args []string) error {
			cli.IgnoreSIGPIPE() // keep running when the pipe closes, to acknowledge the messages already read
			markIfEndless(cmd, &opts)
			from, err := parseDestination("QUEUE", args[0], forReceive)
			if err != nil {
				return err
			}
			broker, err := f.dial(cmd)
			if err != nil {
				return err
			}
			defer broker.Close()
			source := &shovel.STOMPSource{
				Client:      broker,
				Destination: from,
				Export:      cli.WantsJSON(cmd),
				MaxPrefetch: opts.Count,
				Timeout:     f.timeout,
				Warn:        newWarningPrinter(cmd),
			}
			defer source.Close()
			return receiveMessages(cmd, source, opts)
		},
	}
	f.addFlags(c)
	addLimitFlags(c, &opts)
	return c
}

// receiveMessages writes the messages from source to standard output, and their number to standard error.
func receiveMessages(cmd *cobra.Command, source *shovel.STOMPSource, opts shovel.Options) error {
	target := &shovel.WriterTarget[*client.Message]{Out: cmd.OutOrStdout(), Format: formatBody, Warn: source.Warn}
	if cli.BeginJSONStream(cmd) {
		target.Format = export.Format
	} else if cli.IsTerminal(target.Out) {
		target.Format = formatEscapedBody
	}

	var result shovel.Result
	var err error
	if cli.IsTerminal(target.Out) { // a progress line would mix with the messages
		result, err = shovel.Run(cmd.Context(), source, target, opts)
	} else {
		result, err = runShovel(cmd, source, target, opts, "received")
	}

	fmt.Fprintf(cmd.ErrOrStderr(), "%d received from %s\n", result.Stored, destination.Display(source.Destination))
	backlog := shovel.Backlog{Left: result.Backlog.Left} // omits the warnings about unchecked backlogs
	outcome := errors.Join(shovelOutcome(cmd, backlog, err), source.Loss())
	if err == nil || errors.Is(err, syscall.EPIPE) { // after another error, a printed message may be unacknowledged
		source.CloseUnseen()
	}
	return outcome
}

func formatBody(m *client.Message) ([]byte, error) { return append(slices.Clip(m.Body), '\n'), nil }

func formatEscapedBody(m *client.Message) ([]byte, error) {
	return []byte(escape.Lines(string(m.Body)) + "\n"), nil
}
