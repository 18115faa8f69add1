package escape_test

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"baton/node/pkg/escape"
)

var escaped = map[string]string{
	"a\tb\r\n":                         `a\tb\r\n`,
	"\x1b]0;title\x07\x00\x7f":         `\x1b]0;title\x07\x00\x7f`,
	"\u009b2J":                         `\u009b2J`,
	"a\u202eb\u2066\u200f\u061c":       `a\u202eb\u2066\u200f\u061c`,
	"\u200b\ufeff\u2028\U000e0041":     `\u200b\ufeff\u2028\U000e0041`,
	"bad\xff\xe2\x80":                  `bad\xff\xe2\x80`,
	"e" + strings.Repeat("\u0301", 32): "e" + strings.Repeat("\u0301", 30) + `\u0301\u0301`,
}

var unchanged = []string{
	"", "orders", "日本語", "👩\u200d💻", "می\u200cخواهم", "क्\u200dष",
	"❤\ufe0f", "e\u0301", "שלום", "\ufffd", `CORP\tom`, `a\x41\u0041\`,
}

func TestText(t *testing.T) {
	for in, want := range escaped {
		require.Equal(t, want, escape.Text(in))
	}
	for _, s := range unchanged {
		require.Equal(t, s, escape.Text(s))
		require.Equal(t, s, escape.Name(s))
	}
	require.Equal(t, "a\tb\\r\n", escape.Lines("a\tb\r\n"))
}

func FuzzEscape(f *testing.F) {
	for s := range escaped {
		f.Add(s)
		f.Add(escape.Text(s))
		f.Add(`\` + s + `\x5c\\x5cx1b`)
	}
	for _, s := range unchanged {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		for _, out := range []string{escape.Text(s), escape.Name(s)} {
			require.True(t, utf8.ValidString(out))
			require.False(t, strings.ContainsFunc(out, func(r rune) bool {
				return unicode.In(r, unicode.Cc, unicode.Bidi_Control)
			}), "%q", out)
			require.Equal(t, out, escape.Text(out))
		}
		require.Equal(t, s, escape.ParseName(escape.Name(s)))
	})
}
