package escape_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/pkg/escape"
)

func FuzzArgument(f *testing.F) {
	for _, name := range []string{"-", "--yes", " ", "\u3000", "\t", `\x2d`, `\x20a`, `-\x2d`, `-\x1b`, "a\u202eb", "\xff"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		argument := escape.Argument(name)
		require.Equal(t, name, escape.ParseName(argument))
		require.Equal(t, name, escape.ParseName(escape.Name(name)))
		require.Equal(t, argument, escape.Text(argument))
		require.False(t, strings.HasPrefix(argument, "-"))
		require.Equal(t, name == "", strings.TrimSpace(argument) == "")
	})
}

func TestArgumentKeepsOrdinaryNames(t *testing.T) {
	for _, name := range []string{"", "billing-7", `CORP\tom`, `by\x2duuid`, " a b"} {
		require.Equal(t, name, escape.Argument(name))
	}
}
