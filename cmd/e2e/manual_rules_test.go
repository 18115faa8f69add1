package e2e

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	// exampleValue matches the cluster names, node IDs and addresses of the examples.
	exampleValue = regexp.MustCompile(`\b(prod|billing|mq|n\d|zk\d|worker-\d|10\.\d+\.\d+\.\S+)\b|prod_|monday\.backup`)
	variableUse  = regexp.MustCompile(`[^\\]\$\{?([A-Z][A-Z_]*)`)
	guard        = regexp.MustCompile(`^\(set -e(; :( "\$\{[A-Z_]+:\?\}")+)?\n`)

	loopStart    = regexp.MustCompile(`(?m)(?:^\s*|[;&'"(] *)(until|while) `)
	countedLoop  = regexp.MustCompile(`tries=0\n *until (?:.*\n){1,2} *\[ \$\(\(tries \+= 1\)\) -lt \d+ \] \|\| exit\n`)
	timedLoop    = regexp.MustCompile(`timeout \d+ sh -c "\s*until `)
	waitCommand  = regexp.MustCompile(`kubectl .*\b(rollout status|wait|delete) |(up|status) .*--wait|baton member (add|replace|remove)`)
	limitOfAWait = regexp.MustCompile(`--timeout|--wait-timeout|--wait=false`)
)

// forEachSection calls f for each section of the pages that match a pattern, such as "operations/[^.]*.md".
func forEachSection(t *testing.T, pattern string, f func(name, section string)) {
	t.Helper()
	pages, err := fs.Glob(os.DirFS(docsDir), pattern)
	require.NoError(t, err)
	require.NotEmpty(t, pages)
	for _, page := range pages {
		for heading, section := range manualSections(t, page) {
			f(page+", "+heading, section)
		}
	}
}

// A procedure is a section that has commands in numbered steps, or that starts with a block of variables.
func TestProceduresNeedNoEditsAfterTheFirstBlock(t *testing.T) {
	forEachSection(t, "operations/[^.]*.md", func(name, section string) {
		blocks := slices.DeleteFunc(codeBlocks(section), func(b codeBlock) bool { return b.language != "sh" })
		var variables []string
		if len(blocks) > 0 {
			variables = variableNames(blocks[0].text)
		}
		if variables == nil {
			script := shellScript(strings.Join(numberedSteps(section), ""))
			assert.Empty(t, exampleValue.FindAllString(script, -1), "%s needs a block of variables", name)
			return
		}
		for _, block := range blocks[1:] {
			assert.Empty(t, exampleValue.FindAllString(block.text, -1), "%s has example values in:\n%s", name, block.text)
			checkGuard(t, name, block.text, variables)
		}
	})
}

// checkGuard checks that a block runs in a subshell, which stops at the first error and at an empty
// variable. A single command without variables needs no subshell.
func checkGuard(t *testing.T, name, block string, variables []string) {
	t.Helper()
	uses := variableUse.FindAllStringSubmatch(block, -1)
	isOneCommand := strings.Count(block, "\n") == strings.Count(block, "\\\n")
	if len(uses) == 0 && isOneCommand {
		return
	}
	firstLine := guard.FindString(block)
	assert.True(t, firstLine != "" && strings.HasSuffix(block, "\n)"), "%s needs a subshell with set -e:\n%s", name, block)
	for _, use := range uses {
		assert.Contains(t, variables, use[1], "%s does not set a variable", name)
		assert.Contains(t, firstLine, "${"+use[1]+":?}", "%s does not check a variable first:\n%s", name, block)
	}
}

func TestProceduresNeverWaitWithoutALimit(t *testing.T) {
	forEachSection(t, "operations/[^.]*.md", func(name, section string) {
		script := shellScript(section)
		bounded := len(countedLoop.FindAllString(script, -1)) + len(timedLoop.FindAllString(script, -1))
		assert.Len(t, loopStart.FindAllString(script, -1), bounded, "%s has a loop without a limit", name)
		for line := range strings.Lines(strings.ReplaceAll(script, "\\\n", "")) {
			if waitCommand.MatchString(line) {
				assert.Regexp(t, limitOfAWait, line, "%s waits without a limit", name)
			}
		}
	})
}

// nodeDirectoryCopy matches a command that copies the whole directory of a node.
var nodeDirectoryCopy = regexp.MustCompile(`scp "\$\w+/\$\w+/"\*|scp -r \S+ \S+/zookeeper|--from-file "?\$\w+/\$id`)

// An operator edits only the users.yaml of the cluster directory. The copy in a node's directory can
// therefore still have a permission that was removed.
func TestProceduresInstallTheCurrentUsersFile(t *testing.T) {
	copies := 0
	forEachSection(t, "operations/[^.]*.md", func(name, section string) {
		for _, block := range codeBlocks(section) {
			at := nodeDirectoryCopy.FindStringIndex(block.text)
			if at == nil {
				continue
			}
			copies++
			assert.Regexp(t, `cp \S+/users\.yaml|baton cert issue`, block.text[:at[0]], name)
		}
	})
	require.NotZero(t, copies)
}

// backupRedirection matches a backup whose output the shell writes to a file. The submatch is the file's name.
var backupRedirection = regexp.MustCompile(`backup create - [^>\n]*> *(\S+)`)

// The shell truncates a file before the command runs, so a failed backup would destroy an earlier one.
func TestProceduresKeepAnEarlierBackup(t *testing.T) {
	backups := 0
	forEachSection(t, "operations/[^.]*.md", func(name, section string) {
		for _, match := range backupRedirection.FindAllStringSubmatch(shellScript(section), -1) {
			backups++
			assert.Contains(t, match[1], ".part", name)
		}
	})
	require.NotZero(t, backups)
}

// The remedy for a refused restore names step 3, and does not know the platform.
func TestProceduresSetTheRestoredPathInStep3(t *testing.T) {
	for _, heading := range []string{"Restore", "Restore with Docker Compose", "Restore in Kubernetes"} {
		steps := manualSteps(t, "operations/disaster-recovery.md", heading)
		step := 1 + slices.IndexFunc(steps, func(step string) bool { return strings.Contains(step, "--zk-path") })
		assert.Equal(t, 3, step, heading)
	}
}

// An interactive zsh passes a comment to the command as arguments, and its "jobs -p" also prints the command lines.
// A section that starts with a block of variables is a procedure, which requires bash.
func TestExamplesOfTheManualWorkInZsh(t *testing.T) {
	check := func(name, section string) {
		assert.NotContains(t, section, "jobs -p", name)
		if !strings.Contains(section, "#how-to-run-a-procedure") {
			assert.NotRegexp(t, `(^|\s)#`, shellScript(section), name)
		}
	}
	for _, pattern := range []string{"[^.]*.md", "*/[^.]*.md"} {
		forEachSection(t, pattern, check)
	}
}
