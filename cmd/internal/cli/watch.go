package cli

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/node/pkg/escape"
)

// AddWatchFlag adds --watch, which repeats c.RunE until the user interrupts it. Call it after RunE
// is set and before the connection flags are added, so that --timeout limits each repetition.
func AddWatchFlag(c *cobra.Command) {
	c.Flags().DurationP("watch", "w", 0, "refresh every second until interrupted; --watch=5s sets another interval, and 0 means no refresh")
	c.Flags().Lookup("watch").NoOptDefVal = "1s"
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		interval := WatchInterval(cmd)
		if interval == 0 {
			return run(cmd, args)
		}
		runOnce := func() error { return run(cmd, args) }
		return Repeat(cmd, interval, func() error { return drawFrame(cmd, runOnce) })
	}
}

// WatchInterval returns the value of --watch, or 0 if the command does not refresh.
func WatchInterval(cmd *cobra.Command) time.Duration {
	interval, _ := cmd.Flags().GetDuration("watch") // the interval is 0 if the command lacks --watch
	return interval
}

// Repeat calls step at each interval until it fails or the user interrupts the command. An
// interruption is not an error. Each call has the full --timeout.
func Repeat(cmd *cobra.Command, interval time.Duration, step func() error) error {
	Annotate(cmd, Endless)
	ctx := withoutTimeout(cmd)
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		restartTimeout(cmd)
		err := step()
		interrupted := ctx.Err() != nil
		if err != nil && !interrupted {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// frame buffers the output of [Print] or of one --watch refresh. [TerminalSize] returns the size of the
// underlying terminal for it.
type frame struct {
	bytes.Buffer
	screen io.Writer
}

// drawFrame runs one --watch refresh and writes its output in a single write. On a terminal, the
// output replaces the previous screen and is cut to the screen height. Only usage errors are
// returned. Other errors are displayed, so that a watch continues through a failover.
func drawFrame(cmd *cobra.Command, run func() error) error {
	// Collect the output in a buffer. In text mode, the buffer also receives the time and the errors.
	out := cmd.OutOrStdout()
	errOut := cmd.ErrOrStderr()
	buffer := &frame{screen: out}
	cmd.SetOut(buffer)
	defer cmd.SetOut(out)
	if !WantsJSON(cmd) {
		cmd.SetErr(buffer)
		defer cmd.SetErr(errOut)
		fmt.Fprintln(buffer, time.Now().Format(time.TimeOnly))
	}

	err := run()
	interrupted := withoutTimeout(cmd).Err() != nil
	if interrupted || HasExitCode(err, ExitUsage) {
		return err
	}
	if err != nil && err.Error() != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "%v; retrying\n", err)
	}

	text := buffer.String()
	if !WantsJSON(cmd) {
		text = escape.Lines(text)
		if _, height := TerminalSize(out); height > 1 {
			text = replaceScreen(text, height)
		}
	}
	_, err = io.WriteString(out, text)
	return err
}

// replaceScreen returns the terminal output that replaces the screen with the complete lines of text.
// It omits the lines that would make a screen of the given height scroll.
func replaceScreen(text string, height int) string {
	const (
		home      = "\x1b[H"
		clearLine = "\x1b[K\n"
		clearRest = "\x1b[J"
	)
	lines := strings.Split(text, "\n")
	completeLines := len(lines) - 1
	usableRows := height - 1 // the cursor occupies the last row
	visible := lines[:min(completeLines, usableRows)]
	return home + strings.Join(visible, clearLine) + clearLine + clearRest
}
