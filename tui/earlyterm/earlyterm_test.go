package earlyterm_test

import (
	"fmt"
	"go/build"
	"io"
	"os"
	"os/exec"
	"testing"

	_ "github.com/charmbracelet/bubbletea"
	"github.com/creack/pty"
	"github.com/stretchr/testify/require"

	"baton/tui/earlyterm"
)

// TestMain doubles as the program under test, which links Bubble Tea and prints one line.
func TestMain(m *testing.M) {
	earlyterm.Restore()
	if os.Getenv("EARLYTERM_HELP") != "" {
		fmt.Println("TERM is", os.Getenv("TERM"))
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// On a terminal that never responds, Bubble Tea would print a query and wait five seconds without
// this package.
func TestNoQueryOnUnresponsiveTerminal(t *testing.T) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "EARLYTERM_HELP=1", "TERM=xterm-256color", "STY=", "TMUX=")
	tty, err := pty.Start(cmd)
	require.NoError(t, err)
	defer tty.Close()
	out, _ := io.ReadAll(tty) // the read ends with EIO when the program exits
	require.NoError(t, cmd.Wait())
	require.Equal(t, "TERM is xterm-256color\r\n", string(out), "no query before the first word, whose answer would be waited for")
}

// With another import, the order of initialization would depend on the name of the repository's owner.
func TestPackageImportsOnlyOS(t *testing.T) {
	pkg, err := build.ImportDir(".", 0)
	require.NoError(t, err)
	require.Equal(t, []string{"os"}, pkg.Imports)
}
