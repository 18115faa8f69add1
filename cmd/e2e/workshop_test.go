package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	gossh "golang.org/x/crypto/ssh"

	"baton/cmd/batontest"
)

// logIn opens a console over SSH.
func logIn(address, user string) (*terminal, *gossh.Client, error) {
	c, err := gossh.Dial("tcp", address, &gossh.ClientConfig{
		User:            user,
		HostKeyCallback: gossh.InsecureIgnoreHostKey(),
		Timeout:         patience,
	})
	if err != nil {
		return nil, nil, err
	}
	s, err := c.NewSession()
	if err != nil {
		return nil, c, err
	}
	display, err := s.StdoutPipe()
	if err != nil {
		return nil, c, err
	}
	keyboard, err := s.StdinPipe()
	if err == nil {
		err = s.RequestPty("xterm-256color", terminalRows, terminalColumns, gossh.TerminalModes{})
	}
	if err == nil {
		err = s.Shell()
	}
	return newTerminal(display, keyboard), c, err
}

// sshCommand matches the command with which a viewer connects, and captures its port.
const sshCommand = `ssh -p (\d+) NAME@127.0.0.1`

// logInViewer opens a viewer's console over SSH.
func logInViewer(t *testing.T, port, user string) session {
	t.Helper()
	term, client, err := logIn("127.0.0.1:"+port, user)
	require.NoError(t, err)
	t.Cleanup(func() { client.Close() })
	return session{term, t}
}

// killLeaderInFirstLesson starts the first lesson, which has its own cluster, and waits for the result of a kill.
func killLeaderInFirstLesson(term *terminal) error {
	for _, step := range []struct{ screen, keys string }{
		{"HEALTHY", "7\r"},
		{"kill a node at this step", "k"},
		{question, "b"},
		{enterHint("kill n"), "\r"},
	} {
		err := term.respond(step.screen, step.keys)
		if err != nil {
			return err
		}
	}
	_, err := term.find("won because")
	return err
}

// proportionalSetSize returns the proportional set size of a process and its descendants, in bytes.
func proportionalSetSize(t *testing.T, pid int) int64 {
	t.Helper()
	var sum int64
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	if err != nil {
		t.Skipf("this system does not tell the memory of processes: %v", err)
	}
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); f[0] == "Pss:" {
			kib, err := strconv.ParseInt(f[1], 10, 64)
			require.NoError(t, err)
			sum += kib << 10
		}
	}
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		children, err := os.ReadFile(list)
		require.NoError(t, err)
		for c := range strings.FieldsSeq(string(children)) {
			child, err := strconv.Atoi(c)
			require.NoError(t, err)
			sum += proportionalSetSize(t, child)
		}
	}
	return sum
}

// Each participant gets a cluster and kills its leader in a lesson. No message is lost, and the
// memory stays below 2 GiB per ten seats.
func TestWorkshopRunsAllSeats(t *testing.T) {
	batontest.Long(t, "launches two clusters per seat")
	seats := 2
	if batontest.ExhaustiveEnabled() {
		seats = 10
	}
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	w := start(t, "workshop", "--seats", strconv.Itoa(seats), "--serve", "127.0.0.1:0")
	require.Contains(t, w.line(t), fmt.Sprintf("%d seats: up to %d MiB", seats, 150*seats))
	var port string
	_, err := fmt.Sscanf(w.line(t), "ssh -p %s NAME@127.0.0.1", &port)
	require.NoError(t, err)
	require.Contains(t, w.line(t), "host key SHA256:")

	errs := make([]error, seats)
	var all sync.WaitGroup
	for i := range seats {
		all.Go(func() {
			p, c, err := logIn("127.0.0.1:"+port, fmt.Sprintf("p%d", i+1))
			if c != nil {
				t.Cleanup(func() { c.Close() })
			}
			if err == nil {
				err = killLeaderInFirstLesson(p)
			}
			errs[i] = err
		})
	}
	all.Wait()
	for i, err := range errs {
		require.NoError(t, err, "seat %d", i+1)
	}
	used := proportionalSetSize(t, w.cmd.Process.Pid)
	t.Logf("%d seats use %d MiB", seats, used>>20)
	require.Less(t, used, int64(seats)*(2<<30)/10)

	_, c, err := logIn("127.0.0.1:"+port, "one-too-many")
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, w.cmd.Process.Signal(syscall.SIGTERM))
	for i := range seats {
		line := w.line(t)
		require.Contains(t, line, fmt.Sprintf("seat %d  p", i+1))
		require.Contains(t, line, "lost 0")
	}
	dir, ok := strings.CutPrefix(strings.TrimSpace(w.line(t)), "the recordings and handouts are in ")
	require.True(t, ok)
	recordings, _ := filepath.Glob(filepath.Join(dir, "seat-*.recording"))
	require.Len(t, recordings, seats)
	for _, file := range recordings {
		handout, err := os.ReadFile(strings.TrimSuffix(file, ".recording") + ".md")
		require.NoError(t, err)
		require.Contains(t, string(handout), "kill n")
	}
	require.Contains(t, baton(t, "", "recording", "report", recordings[0]).stdout, "kill n")
}

// Three viewers vote on a lesson question over SSH. The trainer sees the vote counts and reveals
// the answer, which determines the score.
func TestViewersVoteOverSSH(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	c := openConsole(t, append(startLessonArgs(t, "transfer"), "--serve", "127.0.0.1:0")...)
	port := c.untilMatch(sshCommand)[1]
	c.enter("continue")
	c.until(question)

	const tally = "audience votes:   a 1   b 2   c 0"
	said := map[string]string{"ada": "b", "bob": "a", "eve": "b"}
	people := map[string]session{}
	for name := range said {
		people[name] = logInViewer(t, port, name)
		people[name].until(question)
	}
	c.until("3 viewers")
	for name, choice := range said {
		people[name].typed(choice)
	}
	c.until(tally)
	again := logInViewer(t, port, "bob") // a second session changes bob's vote
	again.until("step 2 of 2")
	again.typed("c")
	const changed = "audience votes:   a 0   b 2   c 1"
	c.until(changed)
	for name := range said {
		require.NotContains(t, people[name].output(), "audience votes:   a", "nobody is told before")
	}
	c.typed("v")
	for name := range said {
		people[name].until(changed)
	}
}

// A viewer sees the lesson's own cluster, votes on a question that appears after a kill was chosen, and returns to
// the demo with the trainer.
func TestViewerSeesTheLessonsOwnCluster(t *testing.T) {
	batontest.Long(t, "launches two clusters")
	t.Parallel()
	c := openConsole(t, append(startLessonArgs(t, "follow"), "--serve", "127.0.0.1:0")...)
	c.until("let the producer send A") // enter has no effect until the step offers its action
	c.typed("t")
	p := logInViewer(t, c.untilMatch(sshCommand)[1], "ada")

	c.typed("t\r")
	p.until("A is on 1 of 3 disks")
	p.until("lesson's cluster")
	c.until("let A reach")
	c.typed("k")
	p.answer("a")
	p.until("Vote recorded")
	c.until("audience votes:   a 1")
	c.typed("e")
	p.until("baton  demo")
}
