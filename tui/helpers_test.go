package tui

import (
	"context"
	"io"
	"testing"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/page/pagetest"
	"baton/tui/style"
)

// waitLimit limits every wait, and is long because the machine may be busy.
const waitLimit = time.Minute

// fakeSource never publishes a snapshot. It records the actions that it is asked to perform.
type fakeSource struct {
	did         []string
	err         error
	unsupported string
}

func (s *fakeSource) Run(ctx context.Context, _ func(*data.Snapshot)) error {
	<-ctx.Done()
	return ctx.Err()
}

func (s *fakeSource) Do(_ context.Context, action, node string) error {
	s.did = append(s.did, action+" "+node)
	return s.err
}

func (s *fakeSource) Can(action string) (bool, string) {
	return action != s.unsupported, "not supported here"
}

// startModel returns a model with all screens that has received snap and the keys.
func startModel(cfg Config, snap *data.Snapshot, w, h int, keys ...string) *Model {
	return startModelWith(screens, cfg, snap, w, h, keys...)
}

func startModelWith(screens []page.Screen, cfg Config, snap *data.Snapshot, w, h int, keys ...string) *Model {
	if cfg.Clipboard == nil {
		cfg.Clipboard = io.Discard
	}
	if cfg.Source == nil {
		cfg.Source = &fakeSource{}
	}
	m := newModel(context.Background(), cfg, screens)
	m.Update(tea.WindowSizeMsg{Width: w, Height: h})
	if snap != nil {
		m.Update(snapshotMsg{snap: snap})
	}
	press(m, keys...)
	return m
}

// press sends the keys and discards the resulting commands.
func press(m *Model, keys ...string) {
	for _, k := range keys {
		m.Update(pagetest.Key(k))
	}
}

// deliver sends msg and runs the resulting commands. It reports whether the model quit.
func deliver(t *testing.T, m *Model, msg tea.Msg) (quit bool) {
	t.Helper()
	return pagetest.Settle(t, func(msg tea.Msg) tea.Cmd {
		_, cmd := m.Update(msg)
		return cmd
	}, msg)
}

// settle sends the keys and runs the commands that result from each.
func settle(t *testing.T, m *Model, keys ...string) {
	t.Helper()
	for _, k := range keys {
		deliver(t, m, pagetest.Key(k))
	}
}

func plain() style.Theme { return style.New(style.Plain, false, false) }

// configFor returns the configuration of a console for s. An attached console is read-only.
func configFor(theme style.Theme, s *data.Snapshot) Config {
	return Config{Theme: theme, Launched: s.Launched, ReadOnly: !s.Launched, Cluster: s.Cluster}
}
