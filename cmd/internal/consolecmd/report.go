package consolecmd

import (
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/tui/record"
	"baton/tui/report"
)

// ReportCommand returns the command "recording report".
func ReportCommand() *cobra.Command {
	var markdown, use bool
	c := &cobra.Command{
		Use:   "report FILE",
		Short: "Summarize the failovers and actions in a recording",
		Example: "  baton recording report run.recording\n" +
			"  baton recording report run.recording --markdown",
		RunE: func(cmd *cobra.Command, args []string) error {
			if markdown && (cli.WantsJSON(cmd) || use) {
				return cli.UsageError("--markdown cannot be combined with JSON output or --use")
			}
			rec, err := readRecording(args[0])
			if err != nil {
				return err
			}
			if use {
				return printResourceUsage(cmd, rec)
			}
			last, err := rec.Last()
			if err != nil {
				return err
			}
			r := report.New(last, rec.Events(), rec.Header.At)
			if rec.Truncated {
				r.Problems = append(r.Problems, "the recording is truncated, so later events are missing")
			}
			if markdown {
				return cli.Printf(cmd, r, "%s", r.Markdown())
			}
			return cli.Printf(cmd, r, "%s", r.Text())
		},
	}
	c.Flags().BoolVar(&markdown, "markdown", false, "print Markdown")
	c.Flags().BoolVar(&use, "use", false, "show the memory and goroutine usage of the console and the nodes instead, once per minute")
	return cli.AddOutputFlag(c)
}

// printResourceUsage prints the resource usage of the recorded processes at one-minute intervals.
func printResourceUsage(cmd *cobra.Command, rec *record.Recording) error {
	samples, err := rec.Usage(time.Minute)
	if err != nil {
		return err
	}
	u := report.NewUsage(samples)
	return cli.Printf(cmd, u, "%s", u.Text())
}
