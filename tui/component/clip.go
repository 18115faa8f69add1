package component

import (
	"strings"
	"unicode/utf8"

	"github.com/charmbracelet/x/ansi"

	"baton/node/pkg/escape"
	"baton/tui/style"
)

// Clip limits lines to h rows of w cells, because an oversized frame would scroll or wrap in the
// terminal. It also removes control characters and all escape sequences except colors, so that
// untrusted text cannot send commands to the terminal.
func Clip(lines []string, w, h int) []string {
	if w <= 0 || h <= 0 {
		return nil
	}
	lines = lines[:min(len(lines), h)]
	out := make([]string, len(lines))
	for i, l := range lines {
		l = keepTextAndColors(l)
		if Width(l) > w {
			l = ansi.Truncate(l, w, "")
		}
		out[i] = l
	}
	return out
}

const reset = "\x1b[0m"

// keepTextAndColors removes everything from s except printable text and SGR (color) sequences. It
// also merges adjacent text that has the same style.
func keepTextAndColors(s string) string {
	if !strings.ContainsFunc(s, isUnprintable) {
		return s
	}
	var b strings.Builder
	b.Grow(len(s))
	lastStyle := ""
	activeStyles := 0 // SGR sequences since the last reset
	for s != "" {
		n := sgrLength(s)
		if n == 0 {
			r, size := utf8.DecodeRuneInString(s)
			if !isUnprintable(r) {
				b.WriteString(s[:size])
			}
			s = s[size:]
			continue
		}

		sequence := s[:n]
		s = s[n:]
		switch {
		case sequence != reset:
			lastStyle = sequence
			activeStyles++
			b.WriteString(sequence)
		case activeStyles == 1 && strings.HasPrefix(s, lastStyle):
			s = s[len(lastStyle):] // the same style continues, so skip the reset and the repeated sequence
		default:
			activeStyles = 0
			b.WriteString("\x1b[m") // a reset that is one byte shorter than ESC[0m
		}
	}
	return b.String()
}

func isUnprintable(r rune) bool {
	return r == utf8.RuneError || escape.IsUnsafe(r)
}

// sgrLength returns the length of the SGR sequence at the start of s, or 0 if there is none.
func sgrLength(s string) int {
	if !strings.HasPrefix(s, "\x1b[") {
		return 0
	}
	for i := 2; i < len(s); i++ {
		c := s[i]
		if c == 'm' {
			return i + 1
		}
		isDigit := '0' <= c && c <= '9'
		if !isDigit && c != ';' {
			return 0
		}
	}
	return 0
}

// Fill pads s with spaces to w cells. Unlike [Pad], it never truncates.
func Fill(s string, w int) string { return s + spaces(w-Width(s)) }

// ambiguous maps characters that some terminals draw two cells wide to ASCII substitutes.
var ambiguous = strings.NewReplacer("–", "-", "…", "~", "·", ".", "→", ">", "←", "<", "↑", "^", "↓", "v", "▼", "v",
	"▏", "|", "▕", "|", "█", "#", "▓", "=", "▒", ".", "●", "*", "○", "o")

// ToASCII replaces ambiguous-width symbols with ASCII substitutes. It keeps other non-ASCII
// characters, such as letters in queue names.
func ToASCII(s string) string { return ambiguous.Replace(s) }

// Finalize converts lines to terminal output of at most w by h cells. It removes all styling for a
// plain theme, and replaces symbols for an ASCII theme.
func Finalize(t style.Theme, lines []string, w, h int) string {
	out := strings.Join(Clip(lines, w, h), "\n")
	if t.Level == style.Plain {
		out = ansi.Strip(out)
	}
	if t.ASCII {
		out = ToASCII(out)
	}
	return out
}
