package style

import _ "baton/tui/earlyterm" // makes the width of a symbol independent of the environment

// Glyphs holds the symbols of a theme. Each symbol is exactly one cell wide.
type Glyphs struct {
	Leader, Follower, CatchUp, Elected, Down, Paused, Unknown, Starting string
	OK, Missing, Cursor, Pending, Up, DownArrow, Flat, Dot, Ellipsis    string
	Arrow, Left, Right, Timer, Vote                                     string
	BarLeft, BarRight, Block, Falling, Rising                           string

	Spark  []string // sparkline bars, from lowest to highest
	Border Border
}

// Border holds the four corners and the two edge characters of a frame.
type Border struct{ TL, TR, BL, BR, H, V string }

func unicodeGlyphs() Glyphs {
	return Glyphs{
		Leader:    "●",
		Follower:  "○",
		CatchUp:   "◐",
		Elected:   "◆",
		Down:      "✗",
		Paused:    "‖",
		Unknown:   "?",
		Starting:  "◌",
		OK:        "✓",
		Missing:   "–",
		Cursor:    "▸",
		Pending:   "·",
		Up:        "↗",
		DownArrow: "↘",
		Flat:      "→",
		Dot:       "·",
		Ellipsis:  "…",
		Arrow:     "→",
		Left:      "←",
		Right:     "→",
		Timer:     "▸",
		Vote:      "▲",
		BarLeft:   "▕",
		BarRight:  "▏",
		Block:     "█",
		Falling:   "▼",
		Rising:    "▲",
		Spark:     []string{"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"},
		Border:    Border{"╭", "╮", "╰", "╯", "─", "│"},
	}
}

func asciiGlyphs() Glyphs {
	return Glyphs{
		Leader:    "*",
		Follower:  "o",
		CatchUp:   "~",
		Elected:   "^",
		Down:      "x",
		Paused:    "=",
		Unknown:   "?",
		Starting:  ".",
		OK:        "+",
		Missing:   "-",
		Cursor:    ">",
		Pending:   ".",
		Up:        "/",
		DownArrow: "\\",
		Flat:      "-",
		Dot:       "|",
		Ellipsis:  "~",
		Arrow:     ">",
		Left:      "<",
		Right:     ">",
		Timer:     ">",
		Vote:      "^",
		BarLeft:   "[",
		BarRight:  "]",
		Block:     "#",
		Falling:   "-",
		Rising:    "+",
		Spark:     []string{"_", ".", ":", "-", "=", "+", "*", "#"},
		Border:    Border{"+", "+", "+", "+", "-", "|"},
	}
}
