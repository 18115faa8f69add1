package e2e

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"sync"
	"testing"
	"time"

	"charm.land/cvt"
	"github.com/charmbracelet/x/ansi"
	"github.com/creack/pty"
	"github.com/stretchr/testify/require"
)

const terminalColumns, terminalRows = 140, 40

// synchronizedOutput is the terminal mode that the console sets while it draws a frame.
const synchronizedOutput = "2026"

// terminal emulates the terminal of a program. The program's output is written to it.
type terminal struct {
	keyboard io.Writer
	changed  chan struct{} // capacity 1; signals new output
	done     chan struct{} // closed after the program's last output

	mu       sync.Mutex
	emulator *cvt.Emulator
	out      bytes.Buffer
	frame    string // text of the last complete screen
}

// newTerminal returns a terminal that shows the display until it ends, and sends its keys to the keyboard.
func newTerminal(display io.Reader, keyboard io.Writer) *terminal {
	term := &terminal{
		keyboard: keyboard,
		changed:  make(chan struct{}, 1),
		done:     make(chan struct{}),
		emulator: cvt.NewEmulator(terminalColumns, terminalRows),
	}
	go io.Copy(io.Discard, term.emulator) // the emulator blocks until its replies to queries are read
	go func() {
		defer close(term.done)
		defer term.emulator.InputPipe().(io.Closer).Close()
		_, _ = io.Copy(term, display) // a pseudo-terminal ends with an error
	}()
	return term
}

func (term *terminal) Write(b []byte) (int, error) {
	term.mu.Lock()
	defer term.mu.Unlock()
	select {
	case term.changed <- struct{}{}:
	default:
	}
	term.out.Write(b)
	n, err := term.emulator.Write(b)
	if !term.isModeSet(synchronizedOutput) {
		term.frame = term.emulator.String()
	}
	return n, err
}

// isModeSet reports whether the program has set a DEC private mode. The caller must hold term.mu.
func (term *terminal) isModeSet(mode string) bool {
	lastSet := bytes.LastIndex(term.out.Bytes(), []byte("\x1b[?"+mode+"h"))
	lastReset := bytes.LastIndex(term.out.Bytes(), []byte("\x1b[?"+mode+"l"))
	return lastSet > lastReset
}

// screen returns the text on the current screen.
func (term *terminal) screen() string {
	term.mu.Lock()
	defer term.mu.Unlock()
	return term.frame
}

// output returns all output so far, without escape sequences.
func (term *terminal) output() string {
	term.mu.Lock()
	defer term.mu.Unlock()
	return ansi.Strip(term.out.String())
}

// find waits until the current screen matches a regular expression, and returns the match and its submatches.
func (term *terminal) find(pattern string) ([]string, error) {
	expression := regexp.MustCompile(pattern)
	deadline := time.After(3 * patience)
	for ended := false; ; {
		screen := term.screen()
		match := expression.FindStringSubmatch(screen)
		if match != nil {
			return match, nil
		}
		if ended {
			return nil, fmt.Errorf("the screen does not show %q:\n%s", pattern, screen)
		}
		select {
		case <-term.changed:
		case <-term.done:
			ended = true
		case <-deadline:
			ended = true
		}
	}
}

// respond waits until the current screen matches a regular expression, and then presses the keys once.
func (term *terminal) respond(pattern, keys string) error {
	_, err := term.find(pattern)
	if err != nil {
		return err
	}
	_, err = io.WriteString(term.keyboard, keys)
	return err
}

// enterHint returns the pattern of a lesson's hint for the enter key. It does not match the footer.
func enterHint(action string) string { return `[▸>] enter ` + action }

// question is the prompt of a lesson that waits for an answer.
const question = "Press the letter of your answer"

// session drives a terminal from the test's goroutine, and fails the test on an error.
type session struct {
	*terminal
	t *testing.T
}

// typed presses the keys once.
func (s session) typed(keys string) {
	s.t.Helper()
	_, err := io.WriteString(s.keyboard, keys)
	require.NoError(s.t, err)
}

// until waits until the current screen shows the text.
func (s session) until(text string) {
	s.t.Helper()
	s.untilMatch(regexp.QuoteMeta(text))
}

// untilMatch waits until the current screen matches a regular expression, and returns the match and its submatches.
func (s session) untilMatch(pattern string) []string {
	s.t.Helper()
	match, err := s.find(pattern)
	require.NoError(s.t, err)
	return match
}

// enter presses enter for each action of a lesson, as soon as the lesson offers it.
func (s session) enter(actions ...string) {
	s.t.Helper()
	for _, action := range actions {
		require.NoError(s.t, s.respond(enterHint(action), "\r"))
	}
}

// answer waits for a lesson's question, and presses the key of a choice.
func (s session) answer(choice string) {
	s.t.Helper()
	require.NoError(s.t, s.respond(question, choice))
}

// console is a baton process on a pseudo-terminal.
type console struct {
	session
	cmd *exec.Cmd
	tty *os.File
}

func openConsole(t *testing.T, args ...string) *console {
	t.Helper()
	return openConsoleIn(t, t.TempDir(), args...)
}

// openConsoleIn opens a console with the given state directory.
func openConsoleIn(t *testing.T, state string, args ...string) *console {
	t.Helper()
	return onTerminal(t, state, command(args...))
}

// onTerminal starts a program on a new pseudo-terminal.
func onTerminal(t *testing.T, state string, cmd *exec.Cmd) *console {
	t.Helper()
	cmd.Env = append(cleanEnv(), "TERM=tmux-256color", "XDG_STATE_HOME="+state)
	tty, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: terminalRows, Cols: terminalColumns})
	require.NoError(t, err)
	c := &console{session: session{newTerminal(tty, tty), t}, cmd: cmd, tty: tty}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-c.done
		tty.Close()
	})
	return c
}

// waitExit waits for the program to exit and returns its exit code.
func (c *console) waitExit() int {
	c.t.Helper()
	select {
	case <-c.done:
	case <-time.After(3 * patience):
		c.t.Fatalf("the program does not exit:\n%s", c.screen())
	}
	_ = c.cmd.Wait() // the exit code reports any failure
	return c.cmd.ProcessState.ExitCode()
}

func TestTerminalShowsOnlyTheCurrentScreen(t *testing.T) {
	const script = `printf 'first screen'; read line; printf '\033[H\033[2Ksecond'; read line; printf '\033[?2026hunfinished'`
	c := onTerminal(t, t.TempDir(), exec.Command("sh", "-c", script))
	c.until("first screen")
	c.typed("\r")
	c.until("second")
	c.typed("\r")
	_, err := c.find("first screen|unfinished")
	require.ErrorContains(t, err, "does not show")
}
