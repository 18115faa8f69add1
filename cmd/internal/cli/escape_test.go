package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestTextOutputIsEscaped(t *testing.T) {
	var out strings.Builder
	cmd := &cobra.Command{}
	cmd.SetOut(&out)
	require.NoError(t, PrintTable(cmd, []string{"a\tb\nc", "👩\u200d💻"}, "NAME\tN", func(s string) string { return Row("%s\t%d", s, 1) }))
	require.NoError(t, Print(cmd, nil, func(w io.Writer) error {
		_, err := io.WriteString(w, "\x1b[2J\u202e\n")
		return err
	}))
	PrintFinal(&out, "\r\u009b")
	require.Equal(t, "NAME     N\n"+`a\tb\nc  1`+"\n👩\u200d💻       1\n"+`\x1b[2J\u202e`+"\n"+`\r\u009b`+"\n", out.String())
}
