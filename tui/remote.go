package tui

import (
	"context"
	"errors"
	"io"
	"iter"

	tea "github.com/charmbracelet/bubbletea"
)

// RunRemote shows the console on a remote terminal until the user quits, ctx is done or the
// connection closes. The sizes sequence yields the terminal's width and height, and must end when
// ctx is done. The fields cfg.In and cfg.Out are ignored.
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
	c.startGoroutine(func() {
		for w, h := range sizes {
			c.program.Send(tea.WindowSizeMsg{Width: w, Height: h})
		}
	})
	err := c.waitForExit(ctx, nil, c.startProgram(ctx))
	cancel()
	c.waitForGoroutines()
	if errors.Is(err, tea.ErrProgramKilled) || errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}
