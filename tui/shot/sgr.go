package shot

import (
	"fmt"
	"strconv"
	"strings"
)

// sgr holds the terminal's current SGR (Select Graphic Rendition) attributes.
type sgr struct {
	fore, back                              string // CSS colours; "" means the default colour
	bold, faint, italic, underline, reverse bool
}

// applySequence applies the parameters of one SGR escape sequence.
func (s *sgr) applySequence(params string) {
	codes := parseParams(params)
	for i := 0; i < len(codes); i++ {
		code := codes[i]
		switch {
		case code == 38: // extended foreground
			colour, used := parseExtendedColour(codes[i+1:])
			s.fore = colour
			i += used
		case code == 48: // extended background
			colour, used := parseExtendedColour(codes[i+1:])
			s.back = colour
			i += used
		case code >= 30 && code <= 37: // foreground
			s.fore = base16[code-30]
		case code >= 90 && code <= 97: // bright foreground
			s.fore = base16[code-90+8]
		case code >= 40 && code <= 47: // background
			s.back = base16[code-40]
		case code >= 100 && code <= 107: // bright background
			s.back = base16[code-100+8]
		default:
			s.applyAttribute(code)
		}
	}
}

// applyAttribute applies an SGR parameter that takes no arguments. The numbers are those of ECMA-48, section
// 8.3.117. It ignores unknown parameters.
func (s *sgr) applyAttribute(p int) {
	switch p {
	case 0:
		*s = sgr{}
	case 1:
		s.bold = true
	case 2:
		s.faint = true
	case 3:
		s.italic = true
	case 4:
		s.underline = true
	case 7:
		s.reverse = true
	case 22:
		s.bold = false
		s.faint = false
	case 23:
		s.italic = false
	case 24:
		s.underline = false
	case 27:
		s.reverse = false
	case 39:
		s.fore = ""
	case 49:
		s.back = ""
	}
}

// parseParams returns the numbers in the parameters of an SGR sequence. An empty list means 0, the reset.
func parseParams(params string) []int {
	var out []int
	for f := range strings.FieldsFuncSeq(params, func(r rune) bool { return r == ';' || r == ':' }) {
		n, err := strconv.Atoi(f)
		if err == nil {
			out = append(out, n)
		}
	}
	if len(out) == 0 {
		return []int{0}
	}
	return out
}

// parseExtendedColour parses the arguments of SGR parameter 38 or 48. It returns the colour and the
// number of arguments consumed.
func parseExtendedColour(args []int) (colour string, used int) {
	switch {
	case len(args) >= 2 && args[0] == 5: // an index into the 256-colour palette
		return colour256(args[1]), 2
	case len(args) >= 4 && args[0] == 2: // red, green and blue
		return fmt.Sprintf("#%02x%02x%02x", args[1]&255, args[2]&255, args[3]&255), 4
	}
	return "", len(args)
}

var base16 = [16]string{
	"#15161e", "#d9455f", "#3fae5f", "#c08a2e", "#4f7fdc", "#9d6fd0", "#2f9fb5", "#c8cee8",
	"#5a607f", "#ff6b85", "#5fdc87", "#f0be5a", "#7aaaff", "#d09cff", "#6fdcf0", "#ffffff",
}

// colour256 returns the CSS colour for an index of the xterm palette, or "" for an invalid index. The
// palette has 16 base colours, a 6x6x6 colour cube and 24 shades of grey.
func colour256(n int) string {
	switch {
	case n < 0 || n > 255:
		return ""
	case n < 16:
		return base16[n]
	case n < 232:
		n -= 16
		level := [6]int{0, 95, 135, 175, 215, 255}
		return fmt.Sprintf("#%02x%02x%02x", level[n/36], level[n/6%6], level[n%6])
	}
	grey := 8 + (n-232)*10
	return fmt.Sprintf("#%02x%02x%02x", grey, grey, grey)
}

type colours struct{ fore, back string }

func defaultColours(light bool) colours {
	if light {
		return colours{fore: "#24283b", back: "#fafafa"}
	}
	return colours{fore: "#c8cee8", back: "#15161e"}
}
