// Package style maps semantic roles to terminal attributes and glyphs. A [Theme] is a plain value
// that never queries the terminal, so rendering is deterministic.
package style

import (
	"strconv"
	"strings"
)

// Role is the meaning of a piece of text. The theme determines its appearance.
type Role uint8

// Text roles. Screens must also show each state with a glyph or a word, never by colour alone.
const (
	Text   Role = iota // default foreground colour
	Dim                // outdated, secondary or unavailable items
	Strong             // headings and important values
	Good               // the leader and healthy states
	Follow             // followers that are in sync
	Warn               // catching-up, degraded or paused states
	Bad                // failures, data loss and destructive actions
	Focus              // the selection and the focused pane
	Accent             // elected nodes, failover phases and links
	Badge              // label in reverse video
	GoodBadge
	BadBadge
	WarnBadge
	Match           // search match
	firstEpoch      // see EpochRole
	firstEpochBadge = firstEpoch + epochColours
	numRoles        = firstEpochBadge + epochColours
)

// epochColours is the number of colours that epochs use in turn.
const epochColours = 4

// EpochRole returns the role of an epoch's records, and the same colour in reverse video.
// Consecutive epochs have different colours.
func EpochRole(epoch uint64) (fill, badge Role) {
	i := Role(epoch % epochColours)
	return firstEpoch + i, firstEpochBadge + i
}

// Level is the set of terminal attributes that a theme may use.
type Level uint8

// Levels, from no attributes to the terminal's 16-colour palette.
const (
	Plain Level = iota // no escape sequences
	Mono               // text attributes without colour, as for NO_COLOR
	Colour
)

// Theme applies styles to text. The zero value adds no escape sequences and has no glyphs; use
// [New] to get them.
type Theme struct {
	Level  Level
	Light  bool // the terminal has a light background
	ASCII  bool // use only ASCII for glyphs and borders
	Glyphs Glyphs
}

// New returns a theme. It uses Unicode glyphs unless the ascii argument is true.
func New(level Level, light, ascii bool) Theme {
	t := Theme{Level: level, Light: light, ASCII: ascii, Glyphs: unicodeGlyphs()}
	if ascii {
		t.Glyphs = asciiGlyphs()
	}
	return t
}

// Paint wraps s in the escape sequences for a role. The string must not already be styled, because
// an inner reset would end the outer style. Use [Theme.PaintAll] for such strings.
func (t Theme) Paint(r Role, s string) string {
	code := t.sgrCode(r)
	if s == "" || code == "" {
		return s
	}
	return "\x1b[" + code + "m" + s + "\x1b[0m"
}

// PaintAll is like Paint, but s may contain styled text, which keeps its own style.
func (t Theme) PaintAll(r Role, s string) string {
	const reset = "\x1b[0m"
	code := t.sgrCode(r)
	if code == "" || !strings.Contains(s, reset) {
		return t.Paint(r, s)
	}
	return t.Paint(r, strings.TrimSuffix(strings.ReplaceAll(s, reset, reset+"\x1b["+code+"m"), "\x1b["+code+"m"))
}

func (t Theme) sgrCode(r Role) string {
	switch t.Level {
	case Plain:
		return ""
	case Mono:
		return monoCodes[r%numRoles]
	}
	c := colourCodes[r%numRoles]
	if c.hue == 0 {
		return c.attr
	}
	base := 30
	if !t.Light && c.bright {
		base = 90 // normal blue and red are often unreadable on black
	}
	hue := strconv.Itoa(base + c.hue)
	if c.attr == "" {
		return hue
	}
	return c.attr + ";" + hue
}

var monoCodes = [numRoles]string{
	Dim: "2", Strong: "1", Good: "1", Bad: "1", Focus: "1", Accent: "1",
	Badge: "7", GoodBadge: "1;7", BadBadge: "1;7", WarnBadge: "7", Match: "4",
	firstEpochBadge: "7", "7", "7", "7",
}

type colour struct {
	attr   string
	hue    int // ANSI colour 1 to 7; 0 for the default foreground
	bright bool
}

var colourCodes = [numRoles]colour{
	Dim:       {attr: "2"},
	Strong:    {attr: "1"},
	Good:      {hue: 2, bright: true},
	Follow:    {hue: 4, bright: true},
	Warn:      {hue: 3, bright: true},
	Bad:       {attr: "1", hue: 1, bright: true},
	Focus:     {hue: 5, bright: true},
	Accent:    {hue: 6, bright: true},
	Badge:     {attr: "7"},
	GoodBadge: {attr: "1;7", hue: 2, bright: true},
	BadBadge:  {attr: "1;7", hue: 1, bright: true},
	WarnBadge: {attr: "7", hue: 3, bright: true},
	Match:     {attr: "4", hue: 5, bright: true},

	firstEpoch: {hue: 6, bright: true}, {hue: 4, bright: true}, {hue: 3, bright: true}, {hue: 5, bright: true},
	firstEpochBadge: {"1;7", 6, true}, {"1;7", 4, true}, {"1;7", 3, true}, {"1;7", 5, true},
}
