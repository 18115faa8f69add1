package consolecmd

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/tui"
	"baton/tui/record"
)

// readRecording loads a recording. A missing or invalid file is a usage error.
func readRecording(path string) (*record.Recording, error) {
	r, err := record.Read(path)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, record.ErrFormat) || errors.Is(err, record.ErrVersion) || errors.Is(err, record.ErrEmpty) {
		return nil, cli.Exit(cli.ExitUsage, err)
	}
	return r, err
}

// PlayCommand returns the command "recording play".
func PlayCommand() *cobra.Command {
	var f consoleFlags
	var viewers serveFlags
	var at time.Duration
	var speed float64
	c := &cobra.Command{
		Use:   "play FILE",
		Short: "Play a recording in the console",
		Long: `Play a recorded session in the console. You can pause, step and rewind. baton demo
and baton attach record every session and print the file name when they end.`,
		Example: "  baton recording play run.recording\n" +
			"  baton recording play run.recording --at 30s --speed 0.1",
		RunE: func(cmd *cobra.Command, args []string) error {
			if speed < record.MinSpeed || speed > record.MaxSpeed {
				return cli.UsageError("--speed is %g: it must be between %g and %g (1 is real time)", speed, record.MinSpeed, float64(record.MaxSpeed))
			}
			r, err := readRecording(args[0])
			if err != nil {
				return err
			}
			theme, err := f.checkTerminal()
			if err != nil {
				return err
			}
			player := record.NewPlayer(r)
			player.Control(func(f *record.Playback) {
				f.Seek(at)
				f.SetSpeed(speed)
			})
			cfg := tui.Config{Source: player, Player: player, Cluster: r.Header.Cluster, Theme: theme, NoMouse: f.noMouse, Logger: slog.New(slog.DiscardHandler),
				ReadOnly: true, ReadOnlyReason: "this is a recording, so actions are not available"}
			return viewers.runConsole(context.WithoutCancel(cmd.Context()), cmd, cfg, nil)
		},
	}
	c.Flags().DurationVar(&at, "at", 0, "start at this offset from the beginning")
	c.Flags().Float64Var(&speed, "speed", 1, "playback speed, from 0.001; the keys + and - change it")
	f.addFlags(c)
	viewers.addFlags(c)
	return c
}
