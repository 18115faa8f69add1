package cli

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/creack/pty"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestConfirm(t *testing.T) {
	const noTerminal = "-"
	errPreview := errors.New("the preview has failed")
	for _, x := range []struct {
		flags, reply string
		unattended   bool
		previewErr   error
		proceeds     bool
		text         string // a part of the output or of the error
	}{
		{reply: noTerminal, text: "It deletes. Use --yes"},
		{reply: noTerminal, flags: "--cluster prod", text: `It deletes. The cluster is "prod".`},
		{reply: noTerminal, flags: "--yes", proceeds: true},
		{reply: noTerminal, flags: "--yes --dry-run", text: "It deletes.\nDry run"},
		{reply: noTerminal, unattended: true, proceeds: true},
		{reply: noTerminal, unattended: true, flags: "--dry-run", text: "Dry run"},
		{reply: "y", proceeds: true, text: "It deletes.\nContinue?"},
		{reply: " YES ", proceeds: true},
		{reply: "", text: "canceled"},
		{reply: "yesterday", text: "canceled"},
		{reply: "n", unattended: true, text: "canceled"},
		{reply: "n", flags: "--yes", proceeds: true},
		{reply: "y", flags: "--dry-run", text: "Dry run"},
		{reply: "y", previewErr: errPreview, text: errPreview.Error()},
	} {
		var out strings.Builder
		cmd := AddOutputFlag(&cobra.Command{})
		cmd.SetContext(t.Context())
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		cmd.SetIn(strings.NewReader("y\n")) // a pipe cannot answer
		AddConfirmFlags(cmd)
		addClusterFlag(cmd)
		require.NoError(t, cmd.ParseFlags(strings.Fields(x.flags)))
		if x.unattended {
			Annotate(cmd, Unattended)
		}
		if x.reply != noTerminal {
			keyboard, tty, err := pty.Open()
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, errors.Join(keyboard.Close(), tty.Close())) })
			fmt.Fprintln(keyboard, x.reply)
			cmd.SetIn(tty)
		}

		proceeds, err := Confirm(cmd, func() (Effect, error) { return Effectf("It deletes."), x.previewErr })
		require.Equal(t, x.proceeds, proceeds, x)
		require.Equal(t, x.proceeds || DryRun(cmd), err == nil, x)
		require.Contains(t, fmt.Sprint(&out, err), x.text, x)
	}
}

func TestFilterTakesOneValue(t *testing.T) {
	for name, spansLines := range map[string]bool{"pattern": false, "selector": true, "text": true} {
		f := &pflag.Flag{Name: name}
		require.NoError(t, checkFilter(f, "a", false))
		require.ErrorContains(t, checkFilter(f, "a", true), "is repeated")
		require.Equal(t, spansLines, checkFilter(f, "a\nb", false) == nil, name)
	}
}
