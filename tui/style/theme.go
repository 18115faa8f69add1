// Package style maps semantic roles to terminal attributes and glyphs. A [Theme] is a plain value
// that never queries the terminal, so rendering is deterministic.
//
// Yellow and red mean trouble. Green marks the leader and what is confirmed. One accent color marks the
// focus, the current epoch and progress. All other text is plain or dim.
package style

import "strings"

// Role is the meaning of a piece of text. The theme determines its appearance.
type Role uint8

// Text roles. Screens must also show each state with a glyph or a word, never by colour alone. Only the roles
// with Warn or Bad in their names are yellow or red, and screens use them only for trouble.
const (
	Text        Role = iota // default foreground colour
	Dim                     // outdated, secondary or unavailable items
	Strong                  // headings and important values
	Good                    // the leader, confirmed writes and a healthy cluster
	Warn                    // a degraded state
	Bad                     // failures, data loss and destructive actions
	Focus                   // the selection and the focused pane
	Accent                  // the current epoch, elections and progress
	Faded                   // a second shade beside Dim
	FadedGood               // Good for a large area
	FadedWarn               // Warn for a large area
	GoodBar                 // text within a bar of full blocks in Good
	WarnBadge               // Warn in reverse video
	Badge                   // a key, or another label in reverse video
	GoodBadge               // Good in reverse video
	BadBadge                // Bad in reverse video
	AccentBadge             // a mode of the console, such as a replay
	Match                   // search match
	numRoles
)

// Level is the set of terminal attributes that a theme may use.
type Level uint8

// Levels, from no attributes to colours.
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
	resume := "\x1b[" + code + "m" // restores the role after each styled part
	s = strings.ReplaceAll(s, reset, reset+resume)
	return t.Paint(r, strings.TrimSuffix(s, resume))
}

func (t Theme) sgrCode(r Role) string {
	switch t.Level {
	case Plain:
		return ""
	case Mono:
		return monoCodes[r%numRoles]
	}
	if t.Light {
		return lightCodes[r%numRoles]
	}
	return darkCodes[r%numRoles]
}

// Parameters of the SGR escape sequence for each role.
var (
	monoCodes = [numRoles]string{
		Dim:         "2",
		Strong:      "1",
		Good:        "1",
		Bad:         "1",
		Focus:       "1",
		Accent:      "1",
		Faded:       "2",
		FadedGood:   "2",
		FadedWarn:   "2",
		GoodBar:     "7",
		WarnBadge:   "7",
		Badge:       "7",
		GoodBadge:   "1;7",
		BadBadge:    "1;7",
		AccentBadge: "7",
		Match:       "4",
	}
	darkCodes  = colourCodes(cyan, yellow)
	lightCodes = colourCodes(blue, darkYellow)
)

// Foreground colours. Many terminals do not report a light background, on which the bright variants are
// unreadable, so no theme uses them.
const (
	red    = "31"
	green  = "32"
	yellow = "33"
	blue   = "34"
	cyan   = "36"

	// darkYellow is #875f00 in the 256-colour palette. The yellow of most terminals is hard to read on white.
	darkYellow = "38;5;94"
)

func colourCodes(accent, warning string) [numRoles]string {
	return [numRoles]string{
		Dim:         "2",
		Strong:      "1",
		Good:        green,
		Warn:        warning,
		Bad:         "1;" + red,
		Focus:       "1;" + accent,
		Accent:      accent,
		Faded:       "2;" + accent,
		FadedGood:   "2;" + green,
		FadedWarn:   "2;" + warning,
		GoodBar:     "7;" + green,
		WarnBadge:   "7;" + warning,
		Badge:       "7",
		GoodBadge:   "1;7;" + green,
		BadBadge:    "1;7;" + red,
		AccentBadge: "7;" + accent,
		Match:       "1;4;" + accent,
	}
}
