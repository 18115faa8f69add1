//go:build unix

package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/baton/docs"
	"baton/cmd/batontest"
	"baton/demo/cluster"
)

// browser controls one tab of headless Chromium with the DevTools protocol.
type browser struct {
	t        *testing.T
	commands *os.File
	replies  *os.File
	reader   *bufio.Reader
	lastID   int
	session  string
}

// startBrowser runs Chromium until the test ends.
func startBrowser(t *testing.T, flags ...string) *browser {
	return startBrowserCommand(t, exec.Command("chromium"), flags...)
}

// startBrowserCommand is like startBrowser, but appends Chromium's flags to cmd and runs it.
func startBrowserCommand(t *testing.T, cmd *exec.Cmd, flags ...string) *browser {
	if _, err := exec.LookPath("chromium"); err != nil {
		missing(t, "chromium is not installed: %v", err)
	}
	dir := t.TempDir()
	cmd.Args = append(cmd.Args, "--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--user-data-dir="+filepath.Join(dir, "profile"), "--remote-debugging-pipe",
		"--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
	cmd.Args = append(cmd.Args, flags...)
	if os.Getuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox") // the sandbox refuses to run as root
	}
	input, commands, err := os.Pipe()
	require.NoError(t, err)
	defer input.Close()
	replies, output, err := os.Pipe()
	require.NoError(t, err)
	defer output.Close()
	log, err := os.Create(filepath.Join(dir, "stderr"))
	require.NoError(t, err)
	defer log.Close()
	cmd.ExtraFiles = []*os.File{input, output}
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		kill := func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
		defer time.AfterFunc(patience, kill).Stop()
		commands.Close() // Chromium removes its temporary files and exits
		_ = cmd.Wait()
		kill() // child processes must not write to the profile while it is removed
		replies.Close()
		if t.Failed() {
			stderr, _ := os.ReadFile(log.Name())
			t.Logf("output of chromium:\n%s", stderr)
		}
	})
	b := &browser{t: t, commands: commands, replies: replies, reader: bufio.NewReader(replies)}
	tab := b.call("Target.createTarget", map[string]any{"url": "about:blank"})["targetId"]
	b.session = b.call("Target.attachToTarget", map[string]any{"targetId": tab, "flatten": true})["sessionId"].(string)
	return b
}

// call sends a DevTools command and returns its result. Each message on the pipes ends with a NUL.
func (b *browser) call(method string, params map[string]any) map[string]any {
	b.lastID++
	command, err := json.Marshal(map[string]any{
		"id":        b.lastID,
		"sessionId": b.session,
		"method":    method,
		"params":    params,
	})
	require.NoError(b.t, err)
	_, err = b.commands.Write(append(command, 0))
	require.NoError(b.t, err)
	require.NoError(b.t, b.replies.SetReadDeadline(time.Now().Add(patience)))
	for {
		message, err := b.reader.ReadBytes(0)
		require.NoError(b.t, err, method)
		var reply struct {
			ID            int
			Result, Error map[string]any
		}
		require.NoError(b.t, json.Unmarshal(message[:len(message)-1], &reply))
		if reply.ID == b.lastID {
			require.Empty(b.t, reply.Error, method)
			return reply.Result
		}
	}
}

// evaluate returns the value of a JavaScript expression as text.
func (b *browser) evaluate(expression string) string {
	result := b.call("Runtime.evaluate", map[string]any{"expression": expression})
	require.Empty(b.t, result["exceptionDetails"], expression)
	return fmt.Sprint(result["result"].(map[string]any)["value"])
}

// counter returns the number that an element shows, or 0 while the page is loading.
func (b *browser) counter(id string) int {
	n, _ := strconv.Atoi(b.evaluate(fmt.Sprintf("document.getElementById(%q)?.textContent", id)))
	return n
}

// killLeader kills the leader during a send, and waits until the example page has resent it.
func (b *browser) killLeader(c *cluster.Cluster) {
	failOverInDoubt(b.t, c, func() int {
		await(b.t, "a send is unconfirmed", func() bool { return b.counter("sent") > b.counter("confirmed") })
		return b.counter("confirmed")
	})
	b.awaitNewMessage()
	require.Positive(b.t, b.counter("resent"))
}

// awaitNewMessage waits until the example page receives a message that it has not yet created.
func (b *browser) awaitNewMessage() {
	sent := b.counter("sent")
	await(b.t, "the page uses the new leader", func() bool { return b.counter("received") > sent })
}

// pause stops the producer of the example page, and waits until every message is confirmed and received.
func (b *browser) pause() (sent int, queue string) {
	b.evaluate("document.getElementById('pause').click()")
	sent = b.counter("sent")
	await(b.t, "every message is confirmed and received", func() bool {
		return b.counter("confirmed") == sent && b.counter("received") == sent
	})
	return sent, b.evaluate("queue.replace('/queue/', '')")
}

func TestBrowserExampleSurvivesFailover(t *testing.T) {
	batontest.Long(t, "starts Chromium and a cluster")
	t.Parallel()
	page := startBrowser(t)
	c := launch(t, func(cfg *cluster.Config) {
		cfg.BrowserExample = docs.BrowserExample
		cfg.ClientProxies = true
	})
	page.call("Page.navigate", map[string]any{"url": c.BrowserExampleURL()})
	await(t, "the page receives messages", func() bool { return page.counter("received") >= 3 })

	clients := baton(t, "", "client", "list", "--endpoints", c.AdminAddresses()[leaderOf(t, c)])
	require.Regexp(t, `browser example.* STOMP 1.2 over WebSocket .* -\n`, clients.stdout, "the page must have no risky settings")

	page.killLeader(c)
	_, queue := page.pause()
	await(t, "every message is acknowledged", func() bool { return depthNow(c, queue) == 0 })
}

// TestBrowserExampleWithTLS runs the page with a login through a kill and a freeze of the leader.
// Chromium cancels a WebSocket connection if the server requests a client certificate.
func TestBrowserExampleWithTLS(t *testing.T) {
	batontest.Long(t, "starts Chromium and a cluster")
	t.Parallel()
	page := startBrowser(t, "--ignore-certificate-errors")
	credentials := newExampleCredentials(t)
	c := launchRecording(t, credentials, func(cfg *cluster.Config) { cfg.BrowserExample = docs.BrowserExample })
	page.call("Page.navigate", map[string]any{"url": c.BrowserExampleURL() + "?nodes=wss://" + strings.Join(c.StompAddresses(), ",wss://")})
	await(t, "the page has loaded", func() bool { return page.counter("sent") > 0 })
	page.evaluate(fmt.Sprintf("$('login').value = 'app'; $('passcode').value = %q; $('settings').requestSubmit()", credentials.password))
	await(t, "the page receives messages", func() bool { return page.counter("received") > 0 })

	page.killLeader(c.Cluster)
	freezeLeader(t, c.Cluster)
	page.awaitNewMessage()
	sent, queue := page.pause()
	c.requireRecord(t, queue, taskBodies(1, sent+1))
}
