package rootcmd

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/baton/docs"
	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/health"
	"baton/node/pkg/escape"
)

// placeholder replaces each value that is known only at run time.
const placeholder = "VALUE"

var (
	formatVerb = regexp.MustCompile(`%[-+#.\d\[\]]*[a-z]`)
	// printedCommand matches "baton" and the following words, up to a punctuation mark.
	printedCommand = regexp.MustCompile("(^|[\\s\"`(])baton((?: +(?:'[^']*'|[\\w=@/\\[\\]-]+(?:[.:,][\\w/-]+)*))+)")
	shellWord      = regexp.MustCompile(`'[^']*'|\S+`)
)

// notCommands lists the texts in which other words than a command follow "baton".
var notCommands = []string{
	"baton be been",
	"baton command",
	"baton COMMAND",
	"baton completion VALUE",
	"baton deploy uses",
	"baton deploy writes",
	"baton like activemq",
	"baton replication VALUE",
	"baton VALUE",
	"baton without a command",
}

// stringOf returns the text of a string literal or a concatenation.
func stringOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		return formatVerb.ReplaceAllString(text, placeholder)
	case *ast.BinaryExpr:
		if e.Op == token.ADD {
			return stringOf(e.X) + stringOf(e.Y)
		}
	}
	return placeholder
}

// textsIn returns the strings of a source file. For a call that builds the command of a problem, it returns
// that command.
func textsIn(file *ast.File) (texts []string) {
	inConcatenation := map[ast.Node]bool{}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BasicLit:
			if !inConcatenation[n] {
				texts = append(texts, stringOf(n))
			}
		case *ast.BinaryExpr:
			if n.Op == token.ADD && !inConcatenation[n] {
				texts = append(texts, stringOf(n))
			}
			inConcatenation[n.X] = n.Op == token.ADD
			inConcatenation[n.Y] = n.Op == token.ADD
		case *ast.CallExpr:
			name, _ := n.Fun.(*ast.Ident)
			if file.Name.Name == "problem" && name != nil && (name.Name == "command" || name.Name == "queueCommand") {
				texts = append(texts, "baton "+stringOf(n.Args[0])+strings.Repeat(" "+placeholder, len(n.Args)-1))
			}
		}
		return true
	})
	return texts
}

// checkMention returns an error unless the words start with a command, its flags and its arguments. The first
// lower-case word that is not the value of a flag ends the command, because a sentence may continue there.
func checkMention(root *cobra.Command, words []string) error {
	cmd, rest := findTarget(root, words)
	if cmd.HasSubCommands() && len(rest) > 0 && rest[0] != placeholder && rest[0][0] != '-' {
		return fmt.Errorf("%s has no command %q", cmd.CommandPath(), rest[0])
	}
	if cmd.Name() == "help" && len(rest) == 1 && rest[0] == strings.ToLower(rest[0]) && rest[0] != "topics" {
		_, isPage := docs.Find(rest[0])
		if !isPage && findChild(root, rest[0]) == nil {
			return fmt.Errorf("the manual has no page %q", rest[0])
		}
	}
	for len(rest) > 0 && rest[0] != "--" {
		word := rest[0]
		if word[0] >= 'a' && word[0] <= 'z' && !strings.ContainsAny(cmd.Use, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") {
			break
		}
		f, consumed := parseFlag(cmd, rest)
		isFlag := len(word) > 1 && word[0] == '-' && !strings.Contains(word, "-"+placeholder)
		if isFlag && (f == nil || cmd.Flag(f.Name) == nil) {
			return fmt.Errorf("%s has no flag %s", cmd.CommandPath(), word)
		}
		rest = rest[consumed:]
	}
	return nil
}

func TestPrintedCommandsInTheSourceExist(t *testing.T) {
	root := NewTree()
	checked := 0
	paths, err := batontest.ProjectFiles("../../..", ".go")
	require.NoError(t, err)
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") || strings.Contains(path, "testdata") {
			continue
		}
		source, err := os.ReadFile(path)
		require.NoError(t, err)
		if !strings.Contains(string(source), "baton ") && !strings.Contains(path, "problem") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
		require.NoError(t, err)
		for _, text := range textsIn(file) {
			for _, match := range printedCommand.FindAllStringSubmatch(text, -1) {
				line := "baton" + match[2]
				if slices.ContainsFunc(notCommands, func(prefix string) bool { return strings.HasPrefix(line, prefix) }) {
					continue
				}
				checked++
				if err := checkMention(root, shellWord.FindAllString(match[2], -1)); err != nil {
					t.Errorf("%s: %q: %v", path, line, err)
				}
			}
		}
	}
	require.Greater(t, checked, 300)
}

func TestPrintedCommandCheckFindsMistakes(t *testing.T) {
	root := NewTree()
	for _, line := range []string{"queues", "queue empty q", "queue purge q --force", "help no-such-page"} {
		assert.Error(t, checkMention(root, strings.Fields(line)), line)
	}
}

// The command of a problem must pass through a shell, parse completely, and name the problem's queue.
func TestPrintedCommandsOfProblemsParse(t *testing.T) {
	root := NewTree()
	for _, name := range []string{"orders", "-a b's.>", "/topic/a", "topic://a", "durable:-a b:c"} {
		leader := &adminapi.Status{Node: "n1", Role: adminapi.RoleLeader, State: adminapi.StateServing, Leader: "n1", Epoch: 1}
		leader.Quorum = adminapi.Quorum{Replicas: 1, Size: 1, InSync: 1, OK: true}
		var lines []string
		for _, kind := range health.Kinds {
			leader.History.Symptoms = []adminapi.Symptom{{Kind: string(kind), Name: name, Client: name, Origin: "origin"}}
			cluster := health.Cluster{Members: []string{"n1"}, Nodes: []adminapi.NodeReport{{Node: "n1", Status: leader}}}
			for _, p := range health.Find(cluster).Problems {
				_, inRemedy, _ := strings.Cut(p.Remedy, ": baton ")
				lines = append(lines, p.Command, "baton "+inRemedy)
			}
		}
		slices.Sort(lines)
		lines = slices.DeleteFunc(slices.Compact(lines), func(s string) bool { return s == "baton " || !strings.HasPrefix(s, "baton ") })
		require.Greater(t, len(lines), 5)

		script := "baton() { printf '%s\\t' \"$@\"; echo; }\n" + strings.Join(lines, "\n")
		output, err := exec.Command("sh", "-c", script).Output()
		require.NoError(t, err, script)
		for line := range strings.Lines(string(output)) {
			cmd, rest := findTarget(root, strings.Split(strings.TrimSuffix(line, "\t\n"), "\t"))
			require.NoError(t, cmd.ParseFlags(rest), line)
			args := cmd.Flags().Args()
			if len(rest) == 0 {
				args = nil // ParseFlags keeps the arguments of the previous call
			}
			require.NoError(t, cmd.ValidateArgs(args), line)
			if strings.HasSuffix(cmd.Use, " QUEUE") {
				queue, err := destination.ParseQueue(escape.ParseName(args[0]))
				require.NoError(t, err, line)
				require.Equal(t, name, queue, line)
			}
		}
	}
}
