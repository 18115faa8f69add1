package e2e

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/stretchr/testify/require"
	gossh "golang.org/x/crypto/ssh"

	"baton/cmd/batontest"
)

// participant is a console session over SSH.
type participant struct {
	in io.Writer

	mu  sync.Mutex
	out bytes.Buffer
}

func (p *participant) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.out.Write(b)
}

func (p *participant) text() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return ansi.Strip(p.out.String())
}

// logIn opens a console over SSH.
func logIn(address, user string) (*participant, *gossh.Client, error) {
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
	p := &participant{}
	s.Stdout = p
	p.in, err = s.StdinPipe()
	if err == nil {
		err = s.RequestPty("xterm-256color", 40, 140, gossh.TerminalModes{})
	}
	if err == nil {
		err = s.Shell()
	}
	return p, c, err
}

// until repeats the keys in turn until text appears. It tolerates a busy machine.
func (p *participant) until(text string, keys ...string) error {
	tick := time.NewTicker(300 * time.Millisecond)
	defer tick.Stop()
	deadline := time.Now().Add(4 * patience)
	for i := 0; !strings.Contains(p.text(), text); i++ {
		if now := <-tick.C; now.After(deadline) {
			return fmt.Errorf("never drawn: %q; last:\n%s", text, tail(p.text()))
		}
		if len(keys) > 0 {
			if _, err := io.WriteString(p.in, keys[i%len(keys)]); err != nil {
				return err
			}
		}
	}
	return nil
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
		for _, c := range strings.Fields(string(children)) {
			child, err := strconv.Atoi(c)
			require.NoError(t, err)
			sum += proportionalSetSize(t, child)
		}
	}
	return sum
}

// Ten participants each get a cluster and kill its leader in a lesson. No message is lost, and the
// total memory stays below 2 GiB.
func TestWorkshopRunsTenSeats(t *testing.T) {
	batontest.Long(t, "launches twenty clusters")
	const seats = 10
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	w := start(t, "workshop", "--seats", strconv.Itoa(seats), "--serve", "127.0.0.1:0")
	require.Contains(t, w.line(t), "10 seats: up to 1500 MiB")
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
				err = p.until("HEALTHY")
			}
			if err == nil {
				_, err = io.WriteString(p.in, "7\r") // the first lesson, which has its own cluster
			}
			if err == nil {
				err = p.until("kill a node at this step")
			}
			if err == nil {
				_, err = io.WriteString(p.in, "k")
			}
			if err == nil {
				err = p.until("won because", "b", "\r", "")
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
	require.Less(t, used, int64(2<<30))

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
	c := openConsole(t, append(startLessonArgs(t, "transfer"), "--serve", "127.0.0.1:0")...)
	c.until("ssh -p ")
	c.until("step 2 of 2", "\r", "", "") // this step asks a question
	var port string
	_, after, _ := strings.Cut(c.text(), "ssh -p ")
	_, err := fmt.Sscanf(after, "%s NAME@127.0.0.1", &port)
	require.NoError(t, err)

	const tally = "audience votes:   a 1   b 2   c 0"
	said := map[string]string{"ada": "b", "bob": "a", "eve": "b"}
	people := map[string]*participant{}
	for name := range said {
		p, client, err := logIn("127.0.0.1:"+port, name)
		require.NoError(t, err)
		t.Cleanup(func() { client.Close() })
		require.NoError(t, p.until("step 2 of 2", "7"))
		people[name] = p
	}
	c.until("3 viewers")
	for name, choice := range said {
		_, err := io.WriteString(people[name].in, choice)
		require.NoError(t, err)
	}
	c.until(tally)
	again, client, err := logIn("127.0.0.1:"+port, "bob") // a second session changes bob's vote
	require.NoError(t, err)
	t.Cleanup(func() { client.Close() })
	require.NoError(t, again.until("step 2 of 2", "7"))
	_, err = io.WriteString(again.in, "c")
	require.NoError(t, err)
	const changed = "audience votes:   a 0   b 2   c 1"
	c.until(changed)
	for name := range said {
		require.NotContains(t, people[name].text(), "audience votes:   a", "nobody is told before")
	}
	c.typed("v")
	for name := range said {
		require.NoError(t, people[name].until(changed))
	}
}

// A viewer sees the lesson's own cluster, votes on a question that appears after a kill was chosen, and returns to
// the demo with the trainer.
func TestViewerSeesTheLessonsOwnCluster(t *testing.T) {
	batontest.Long(t, "launches two clusters")
	c := openConsole(t, append(startLessonArgs(t, "follow"), "--serve", "127.0.0.1:0")...)
	c.until("let the producer send A") // enter has no effect until the step offers its action
	c.typed("t")
	c.until("ssh -p ")
	var port string
	_, after, _ := strings.Cut(c.text(), "ssh -p ")
	_, err := fmt.Sscanf(after, "%s NAME@127.0.0.1", &port)
	require.NoError(t, err)
	p, client, err := logIn("127.0.0.1:"+port, "ada")
	require.NoError(t, err)
	t.Cleanup(func() { client.Close() })

	c.typed("t\r")
	require.NoError(t, p.until("A is on 1 of 3 disks"))
	require.Contains(t, p.text(), "lesson's cluster")
	c.until("let A reach")
	c.typed("k")
	require.NoError(t, p.until("Vote recorded", "a"))
	c.until("audience votes:   a 1")
	c.typed("e")
	require.NoError(t, p.until("baton  demo"))
}
