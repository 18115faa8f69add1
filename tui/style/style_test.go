package style_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/charmbracelet/x/ansi"
	"github.com/stretchr/testify/require"

	"baton/tui/style"
)

func TestDetect(t *testing.T) {
	cases := []struct {
		name  string
		o     style.Options
		env   map[string]string
		level style.Level
		light bool
		ascii bool
		bad   bool
	}{
		{name: "color by default", level: style.Colour},
		{name: "NO_COLOR disables color", env: map[string]string{"NO_COLOR": "1"}, level: style.Mono},
		{
			name:  "the color flag overrides NO_COLOR",
			o:     style.Options{Color: "always"},
			env:   map[string]string{"NO_COLOR": "1"},
			level: style.Colour,
		},
		{name: "color mode never", o: style.Options{Color: "never"}, level: style.Mono},
		{name: "dumb terminal", env: map[string]string{"TERM": "dumb"}, level: style.Mono, ascii: true},
		{name: "mono theme", o: style.Options{Theme: "mono"}, level: style.Mono},
		{
			name:  "COLORFGBG selects the light theme",
			env:   map[string]string{"COLORFGBG": "0;default;15"},
			level: style.Colour,
			light: true,
		},
		{name: "COLORFGBG selects the dark theme", env: map[string]string{"COLORFGBG": "15;0"}, level: style.Colour},
		{
			name:  "the theme flag overrides COLORFGBG",
			o:     style.Options{Theme: "dark"},
			env:   map[string]string{"COLORFGBG": "0;15"},
			level: style.Colour,
		},
		{
			name:  "a locale without UTF-8",
			env:   map[string]string{"LANG": "C.UTF-8", "LC_ALL": "C"},
			level: style.Colour,
			ascii: true,
		},
		{
			name:  "a locale with UTF-8",
			env:   map[string]string{"LANG": "de_DE", "LC_CTYPE": "de_DE.utf8"},
			level: style.Colour,
		},
		{name: "ASCII option", o: style.Options{ASCII: true}, level: style.Colour, ascii: true},
		{name: "unknown theme", o: style.Options{Theme: "pink"}, bad: true},
		{name: "unknown color mode", o: style.Options{Color: "maybe"}, bad: true},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			th, err := style.Detect(c.o, func(k string) string {
				if v, ok := c.env[k]; ok {
					return v
				}
				return map[string]string{"TERM": "xterm-256color"}[k]
			})
			if c.bad {
				require.ErrorIs(t, err, style.ErrBadOption)
				return
			}
			require.NoError(t, err)
			require.Equal(t, []any{c.level, c.light, c.ascii}, []any{th.Level, th.Light, th.ASCII})
		})
	}
}

// Package ansi reads the variable during package initialization, so the test needs a new process.
func TestGlyphsIgnoreEastAsianWidth(t *testing.T) {
	cmd := exec.Command(os.Args[0], "-test.run=^TestGlyphsAreOneCell$")
	cmd.Env = append(os.Environ(), "RUNEWIDTH_EASTASIAN=1")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestGlyphsAreOneCell(t *testing.T) {
	for _, ascii := range []bool{false, true} {
		g := style.New(style.Plain, false, ascii).Glyphs
		all := append([]string{g.Leader, g.Follower, g.CatchUp, g.Elected, g.Down, g.Paused, g.Unknown, g.Starting, g.OK, g.Missing,
			g.Cursor, g.Pending, g.Up, g.DownArrow, g.Flat, g.Dot, g.Ellipsis, g.Arrow, g.Left, g.Right, g.Timer, g.Vote,
			g.BarLeft, g.BarRight, g.Block, g.Falling, g.Rising}, g.Spark...)
		for _, s := range all {
			require.Equal(t, 1, ansi.StringWidth(s), "%q", s)
		}
		states := []string{g.Leader, g.Follower, g.CatchUp, g.Elected, g.Down, g.Paused, g.Unknown, g.Starting}
		seen := map[string]bool{}
		for _, s := range states {
			require.False(t, seen[s], "%q stands for two states: colour alone would tell them apart", s)
			seen[s] = true
		}
	}
}

func TestLightThemeDoesNotUseTheYellowOfTheTerminal(t *testing.T) {
	light := style.New(style.Colour, true, false)
	for _, role := range []style.Role{style.Warn, style.FadedWarn, style.WarnBadge} {
		require.NotRegexp(t, `[\[;][39]3m`, light.Paint(role, "x"))
		require.NotEqual(t, "x", light.Paint(role, "x"))
	}
}

func TestPaint(t *testing.T) {
	require.Equal(t, "x", style.New(style.Plain, false, false).Paint(style.Bad, "x"))
	require.Equal(t, "\x1b[36mx\x1b[0m", style.New(style.Colour, false, false).Paint(style.Accent, "x"))
	require.Equal(t, "\x1b[34mx\x1b[0m", style.New(style.Colour, true, false).Paint(style.Accent, "x"))
	require.Equal(t, "\x1b[7mx\x1b[0m", style.New(style.Mono, false, false).Paint(style.Badge, "x"), "a selection shows without colour")
	require.Empty(t, style.New(style.Colour, false, false).Paint(style.Bad, ""))
}
