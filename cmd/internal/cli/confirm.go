package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"baton/node/pkg/escape"
)

// Unattended marks a destructive command that needs no --yes when standard input is not a terminal.
// The command still prompts on a terminal.
const Unattended = "baton-unattended"

// AddConfirmFlags adds --yes and --dry-run to a command that calls [Confirm].
func AddConfirmFlags(c *cobra.Command) {
	c.Flags().BoolP("yes", "y", false, "do not ask for confirmation")
	c.Flags().Bool("dry-run", false, "show the effect and change nothing")
}

// Annotate adds an annotation without a value to a command.
func Annotate(c *cobra.Command, name string) {
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}
	c.Annotations[name] = ""
}

// DryRun reports whether --dry-run is set.
func DryRun(cmd *cobra.Command) bool {
	dry, _ := cmd.Flags().GetBool("dry-run")
	return dry
}

// Effect describes the change that a destructive command is about to make.
type Effect struct {
	Text     string  `json:"effect"`             // description of the change, in full sentences
	Messages *uint64 `json:"messages,omitempty"` // number of affected messages, if it is known
	Details  any     `json:"details,omitempty"`  // extra data, printed only in JSON output
}

// Effectf returns an Effect with a formatted text.
func Effectf(format string, args ...any) Effect {
	return Effect{Text: fmt.Sprintf(format, args...)}
}

// WithMessageCount returns a copy of the effect with the number of affected messages set.
func (e Effect) WithMessageCount(messages uint64) Effect {
	e.Messages = &messages
	return e
}

// Confirm reports whether a destructive command may proceed. With --dry-run it prints the effect
// and returns false and no error. On a terminal it shows the effect and prompts. Otherwise it
// requires --yes, unless the command is [Unattended].
//
// The callback that describes the effect runs only if the effect is shown. A prompt restarts
// --timeout, so callers must call cmd.Context again afterwards.
func Confirm(cmd *cobra.Command, describe func() (Effect, error)) (bool, error) {
	yes, _ := cmd.Flags().GetBool("yes")
	_, unattended := cmd.Annotations[Unattended]
	isTerminal := IsTerminal(cmd.InOrStdin())
	confirmed := yes || (unattended && !isTerminal)
	if confirmed && !DryRun(cmd) {
		return true, nil
	}

	effect, err := describe()
	if err != nil {
		return false, err
	}
	if f := cmd.Flags().Lookup(ClusterFlag); f != nil && f.Value.String() != "" {
		effect.Text += fmt.Sprintf(" The cluster is %q.", f.Value)
	}
	if DryRun(cmd) {
		return false, printDryRun(cmd, effect)
	}
	if !isTerminal {
		return false, UsageError("%s Use --yes to confirm.", effect.Text)
	}

	err = promptConfirmation(cmd, effect.Text)
	restartTimeout(cmd)
	return err == nil, err
}

// printDryRun prints the effect that the command would have without --dry-run.
func printDryRun(cmd *cobra.Command, effect Effect) error {
	result := struct {
		DryRun bool `json:"dry_run"`
		Effect
	}{DryRun: true, Effect: effect}
	return Printf(cmd, result, "%s\nDry run: nothing was changed.\n", effect.Text)
}

// promptConfirmation shows text on standard error, and returns an error unless the user answers y
// or yes.
func promptConfirmation(cmd *cobra.Command, text string) error {
	fmt.Fprintf(cmd.ErrOrStderr(), "%s\nContinue? [y/N] ", escape.Lines(text))
	replies := make(chan string, 1)
	go func(in io.Reader) { // a read from a terminal cannot be canceled
		line, _ := bufio.NewReader(in).ReadString('\n')
		replies <- strings.ToLower(strings.TrimSpace(line))
	}(cmd.InOrStdin())
	declined := errors.New("canceled; nothing was changed")
	select {
	case reply := <-replies:
		if reply == "y" || reply == "yes" {
			return nil
		}
		return Exit(ExitFailure, declined)
	case <-withoutTimeout(cmd).Done():
		fmt.Fprintln(cmd.ErrOrStderr())
		return Exit(ExitInterrupted, declined)
	}
}
