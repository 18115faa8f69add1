package tui

import (
	"bytes"
	"encoding/base64"
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/charmbracelet/x/ansi"
	"github.com/stretchr/testify/require"

	"baton/tui/page/pagetest"
	"baton/tui/style"
	"baton/tui/tuitest"
)

// clipboard records and decodes OSC 52 sequences.
type clipboard struct {
	got bytes.Buffer
	err error
}

func (c *clipboard) Write(b []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	return c.got.Write(b)
}

func (c *clipboard) text(t *testing.T) string {
	t.Helper()
	s := c.got.String()
	c.got.Reset()
	body, ok := strings.CutPrefix(strings.TrimRight(s, "\a\x1b\\"), "\x1b]52;c;")
	require.True(t, ok, "%q", s)
	b, err := base64.StdEncoding.DecodeString(body)
	require.NoError(t, err)
	return string(b)
}

func TestCopySelectionToClipboard(t *testing.T) {
	s := tuitest.TwoFailovers()
	s.Derive()
	clip := &clipboard{}
	cfg := configFor(style.New(style.Mono, false, false), s)
	cfg.Clipboard, cfg.Queues = clip, &pagetest.Queues{}
	m := startModel(cfg, s, 140, 40)
	press(m, "3", "y")
	require.Zero(t, clip.got.Len())
	require.Contains(t, ansi.Strip(m.View()), "nothing to copy on this screen")

	settle(t, m, "4", "y")
	require.Contains(t, clip.text(t), s.Logs[len(s.Logs)-1].Text)
	require.Contains(t, ansi.Strip(m.View()), "copied the last line (requires OSC 52")

	settle(t, m, "5", "y")
	require.Contains(t, clip.text(t), "Failover: kill n1, n1 to n2, epoch 7 to 8")

	settle(t, m, "1", "x", "y")
	require.Regexp(t, `^baton chaos kill n\d$`, clip.text(t))
	settle(t, m, "esc", "1", "down", "down", "down", "down", "enter")
	require.Equal(t, "queue", m.router.currentState().Title)
	settle(t, m, "y")
	require.Contains(t, clip.text(t), `"sku": "A-17"`)
	settle(t, m, "down", "down", "y")
	require.Contains(t, clip.text(t), "00 01 02 ff 1b", "as it is shown")

	clip.err = errors.New("gone")
	settle(t, m, "y")
	require.Contains(t, ansi.Strip(m.View()), "copy: gone")
}

func TestCopyIsBounded(t *testing.T) {
	s := tuitest.Healthy()
	s.Derive()
	clip := &clipboard{}
	cfg := configFor(style.New(style.Mono, false, false), s)
	cfg.Clipboard = clip
	m := startModel(cfg, s, 80, 24)
	const copyMax = 64 << 10
	deliver(t, m, m.ctx.Copy("much", strings.Repeat("日", copyMax))())
	require.Contains(t, m.ctx.Status.Text, "much (first 64 KiB)")
	text := clip.text(t)
	require.LessOrEqual(t, len(text), copyMax)
	require.Greater(t, len(text), copyMax-3)
	require.True(t, utf8.ValidString(text))
}
