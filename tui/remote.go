package tui

import (
	"context"
	"errors"
	"io"
	"iter"

	tea "github.com/charmbracelet/bubbletea"
)

// RunRemote shows the console on a terminal at the other end of a connection
// until its user leaves, ctx ends or the connection does. sizes are its widths
// and heights, and end with ctx. cfg.In and cfg.Out are not used.
func RunRemote(ctx context.Context, cfg Config, in io.Reader, out io.Writer, sizes iter.Seq2[int, int]) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	cfg.Clipboard = out
	cfg = cfg.withDefaults()
	cfg.Remote, cfg.NoMouse = true, true
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := &console{cfg: cfg, failed: make(chan struct{}, 1)}
	c.program = tea.NewProgram(newModel(ctx, cfg, screens), tea.WithAltScreen(), tea.WithFPS(10), tea.WithoutSignalHandler(),
		tea.WithInput(in), tea.WithOutput(out), tea.WithContext(ctx))
	c.spawn(func() {
		for w, h := range sizes {
			c.program.Send(tea.WindowSizeMsg{Width: w, Height: h})
		}
	})
	err := c.wait(ctx, nil, c.start(ctx))
	cancel()
	c.join()
	if errors.Is(err, tea.ErrProgramKilled) || errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}
