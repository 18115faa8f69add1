package e2e

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

var (
	// shellCommand matches one line of a script, with the lines that a backslash or a quoted string continues.
	shellCommand = regexp.MustCompile(`(?:'[^']*'|"(?:\\.|\\\n|[^"\\])*"|\\\n|[^\n])+`)
	// scpToHost and sshToHost match a command for another host. The submatch is that host.
	scpToHost = regexp.MustCompile(`(?s)\bscp .* "?([^\s":]+):\S*$`)
	sshToHost = regexp.MustCompile(`\bssh "?([^\s"]+)`)

	// remoteWrite matches a command that changes the files of the host on which ssh runs it.
	remoteWrite = regexp.MustCompile(`[\s'"](install|cp|mv|rm|ln|mkdir|tee|chown|chmod|sed -i) |` +
		`systemctl (enable|disable)|docker (load|pull|compose up)|> *(/etc|/var|/usr|/lib|[a-z])`)
	// localWrite matches a command that the reader runs on a host, and that changes its system files.
	localWrite = regexp.MustCompile(`\b(install|cp|mv|tee) .*(/etc/|/usr/|\.deb)|> */etc/|systemctl enable`)
	flush      = regexp.MustCompile(`\bsync['"]?$`)
	// branch matches the start or the end of a loop or a conditional.
	branch = regexp.MustCompile(`^(for|done|if|else|fi)\b`)
)

// unflushedWrites returns the commands of a script that write to a host, and that no sync on that host follows.
// The sync must precede the next start or end of a loop or a conditional, so that it runs whenever the write does.
func unflushedWrites(script string) []string {
	var unflushed []string
	lastWrite := map[string]string{} // by host; "" is the host that runs the script
	for _, command := range shellCommand.FindAllString(script+"\ndone", -1) {
		command = strings.TrimSpace(command)
		if branch.MatchString(command) {
			unflushed = slices.AppendSeq(unflushed, maps.Values(lastWrite))
			clear(lastWrite)
		}
		host, writes := writeTarget(command)
		switch {
		case flush.MatchString(command):
			delete(lastWrite, host)
		case writes:
			lastWrite[host] = command
		}
	}
	return unflushed
}

// writeTarget returns the host of a command, and whether the command changes files there.
func writeTarget(command string) (host string, writes bool) {
	match := scpToHost.FindStringSubmatch(command)
	if match != nil {
		return match[1], true
	}
	match = sshToHost.FindStringSubmatch(command)
	if match != nil {
		return match[1], remoteWrite.MatchString(command)
	}
	return "", localWrite.MatchString(command)
}

// After a power cut, a file that was not flushed can be empty. systemd does not start a service with an empty unit.
func TestProceduresFlushWhatTheyWrite(t *testing.T) {
	forEachSection(t, "operations/[^.]*.md", func(name, section string) {
		for _, block := range codeBlocks(section) {
			if block.language == "sh" {
				assert.Empty(t, unflushedWrites(block.text), "%s needs a sync on the host after these commands", name)
			}
		}
	})
}

func TestUnflushedWrites(t *testing.T) {
	const (
		copyToA = `scp zoo.cfg "root@$a:/etc/zookeeper/"` + "\n"
		flushA  = `ssh "root@$a" sync` + "\n"
	)
	for script, want := range map[string]int{
		copyToA:                             1,
		copyToA + flushA:                    0,
		flushA + copyToA:                    1,
		copyToA + "sync":                    1,
		copyToA + `ssh "root@$b" sync`:      1,
		copyToA + "done\n" + flushA:         1,
		copyToA + "if a; then\n" + flushA:   1,
		`scp "root@$a:/etc/baton/a" prod/`:  0,
		"ssh $a 'true &&\n echo 1 > myid'":  1,
		"ssh $a 'echo 1 > myid &&\n sync'":  0,
		"ssh $a 'status 2>&1 > /dev/null'":  0,
		"sudo install baton /usr/local/bin": 1,
	} {
		assert.Len(t, unflushedWrites(script), want, script)
	}
}

var (
	// emptyZooKeeper matches a command that leaves a ZooKeeper server without data.
	emptyZooKeeper = regexp.MustCompile(`version-2|apt install -y zookeeperd|volume rm .*(zk|ZK)`)
	// flushAfterWait matches a sync that follows a wait for a server or for the cluster.
	flushAfterWait = regexp.MustCompile(`(?s)(grep Mode\s+do sleep|--wait ).*\bsync\b`)
)

// ZooKeeper does not flush the first snapshot of an empty server, and does not start if that file is empty.
func TestProceduresFlushTheFirstSnapshotOfZooKeeper(t *testing.T) {
	forEachSection(t, "operations/[^.]*.md", func(name, section string) {
		script := shellScript(section)
		if emptyZooKeeper.MatchString(script) {
			assert.True(t, flushAfterWait.MatchString(script), "%s needs a sync after the server has started", name)
		}
	})
}
