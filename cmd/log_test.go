package cmd

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// logMessageIndex gives the position of the message among the arguments of each slog method.
var logMessageIndex = map[string]int{
	"Debug":        0,
	"Info":         0,
	"Warn":         0,
	"Error":        0,
	"DebugContext": 1,
	"InfoContext":  1,
	"WarnContext":  1,
	"ErrorContext": 1,
	"Log":          2,
	"LogAttrs":     2,
}

// isUserNotice reports whether a method that is named like a slog method shows text to the user
// instead: the console's status line, or the Warn callback of a shovel.
func isUserNotice(dir string, method *ast.SelectorExpr) bool {
	onLogger := strings.Contains(strings.ToLower(types.ExprString(method.X)), "log")
	return !onLogger && (below(dir, "tui") || dir == "node/client/shovel" && method.Sel.Name == "Warn")
}

// logFieldSynonyms maps field names to the name that the logs use for the same concept.
var logFieldSynonyms = map[string]string{`"err"`: `"error"`, `"why"`: `"reason"`}

// Operators search and aggregate logs by message, so values belong in fields.
func TestLogMessagesAreConstant(t *testing.T) {
	fset, files := load(t)
	checked := 0
	for _, f := range files {
		if f.test || isTestSupport(f.dir) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			args := logArguments(f.dir, n)
			if len(args) == 0 {
				return true
			}
			checked++
			if stringLiteral(args[0]) == "" {
				t.Errorf("%s: the log message is not a string literal: move the values into fields", fset.Position(n.Pos()))
			}
			for _, a := range args[1:] {
				if name, ok := logFieldSynonyms[stringLiteral(a)]; ok {
					t.Errorf("%s: rename the log field %s to %s", fset.Position(a.Pos()), stringLiteral(a), name)
				}
			}
			return true
		})
	}
	if checked == 0 {
		t.Error("found no log call, so the rule was not checked")
	}
}

func TestDocumentedLogMessagesExist(t *testing.T) {
	_, files := load(t)
	logged := map[string]bool{} // keys such as: WARN "consumer stalled"
	for _, f := range files {
		if f.test || isTestSupport(f.dir) {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if args := logArguments(f.dir, n); len(args) > 0 {
				method := n.(*ast.CallExpr).Fun.(*ast.SelectorExpr).Sel.Name
				logged[strings.ToUpper(strings.TrimSuffix(method, "Context"))+" "+stringLiteral(args[0])] = true
			}
			return true
		})
	}
	const page = "baton/docs/operations/troubleshooting.md"
	_, table, _ := strings.Cut(readProse(t, page), "\n## Log messages\n")
	rows := regexp.MustCompile("(?m)^\\| `(.+?)` \\| (\\w+) \\|").FindAllStringSubmatch(table, -1)
	require.NotEmpty(t, rows, "%s has no table of log messages", page)
	for _, row := range rows {
		if message, level := row[1], row[2]; !logged[level+" "+strconv.Quote(message)] {
			t.Errorf("%s lists %q at level %s, but no log call has that message and level", page, message, level)
		}
	}
}

// logArguments returns the message and the fields of a log call, or nil if n is not a log call.
func logArguments(dir string, n ast.Node) []ast.Expr {
	call, ok := n.(*ast.CallExpr)
	if !ok || strings.HasPrefix(callee(call), "http.") {
		return nil
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || isUserNotice(dir, method) {
		return nil
	}
	if i, ok := logMessageIndex[method.Sel.Name]; ok && i < len(call.Args) {
		return call.Args[i:]
	}
	return nil
}

// stringLiteral returns the quoted source of e, or "" if e is not a string literal.
func stringLiteral(e ast.Expr) string {
	if lit, ok := e.(*ast.BasicLit); ok && lit.Kind == token.STRING {
		return lit.Value
	}
	return ""
}
