// Package cmd contains only tests, which enforce the repository's rules.
package cmd

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"baton/cmd/batontest"
)

const (
	fileLinesMax     = 1000
	functionLinesMax = 100
)

// file is one parsed Go file; dir and name are slash-separated from the root.
type file struct {
	dir, name string
	test      bool
	lines     int
	text      string
	ast       *ast.File
}

// fileSet holds the positions of the files that parseTree returns.
var fileSet = token.NewFileSet()

// load returns every Go file of the repository. The tests share the result and must not modify it.
func load(t *testing.T) (*token.FileSet, []file) {
	t.Helper()
	files, err := parseTree()
	if err != nil {
		t.Fatal(err)
	}
	return fileSet, files
}

var parseTree = sync.OnceValues(func() (files []file, err error) {
	paths, err := batontest.ProjectFiles("..", ".go")
	if err != nil {
		return nil, err
	}
	for _, p := range paths {
		src, err := os.ReadFile(p)
		if err != nil {
			return nil, err
		}
		f, err := parser.ParseFile(fileSet, p, src, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		name := strings.TrimPrefix(filepath.ToSlash(p), "../")
		files = append(files, file{
			dir:   path.Dir(name),
			name:  name,
			test:  strings.HasSuffix(name, "_test.go"),
			lines: strings.Count(string(src), "\n"),
			text:  string(src),
			ast:   f,
		})
	}
	return files, nil
})

func TestEveryPackageHasOneComment(t *testing.T) {
	_, files := load(t)
	comments, dirs := map[string][]string{}, map[string]bool{}
	for _, f := range files {
		if f.test && f.dir != "cmd" {
			continue
		}
		dirs[f.dir] = true
		if f.ast.Doc != nil {
			comments[f.dir] = append(comments[f.dir], f.name)
		}
	}
	for d := range dirs {
		if n := len(comments[d]); n != 1 {
			t.Errorf("%s has %d package comments, it needs one: %v", d, n, comments[d])
		}
	}
}

// pure lists the packages that use no clock, goroutine, file or socket.
var pure = []string{
	"cmd/internal/xmlimport",
	"demo/history",
	"demo/ledger",
	"node/adminapi/failover",
	"node/auth/revocation",
	"node/broker/advisory",
	"node/broker/destination",
	"node/broker/internal/marks/mark",
	"node/broker/internal/message",
	"node/broker/internal/queue",
	"node/broker/jms",
	"node/broker/jms/primitive",
	"node/broker/jms/xstream",
	"node/broker/policy",
	"node/broker/route",
	"node/broker/selector",
	"node/client/export",
	"node/health",
	"node/internal/readiness",
	"node/listener",
	"node/protocol/openwire",
	"node/protocol/openwireserver/convert",
	"node/protocol/openwireserver/deliverymode",
	"node/protocol/openwireserver/windowprobe",
	"node/protocol/stomp",
	"node/znode",
	"repl/election",
	"repl/election/forecast",
	"repl/internal/accept",
	"repl/internal/diverge",
	"repl/internal/groupcommit",
	"repl/internal/pace",
	"repl/internal/tally",
	"repl/quorum",
	"repl/repltest/sim",
	"repl/selfcheck",
	"repl/stall",
	"repl/suspicion",
	"repl/tracker",
	"repl/wire",
	"store/record",
	"store/space",
	"store/wal/internal/logstate",
	"tui/diagram",
	"tui/timeline",
	"zkclient/devserver/wire",
}

// impureNames matches the names of the standard library that a pure package must not use, as in "os/exec.Command".
var impureNames = regexp.MustCompile(`^(os|net|sync|syscall|context|path/filepath|io/ioutil|crypto/tls)[./]` +
	`|^time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)$`)

// pureNames matches the exceptions to impureNames: atomic counters, and the syntax of addresses and paths.
var pureNames = regexp.MustCompile(`^(sync/atomic|net/netip|net/url)\.` +
	`|^net\.(SplitHostPort|JoinHostPort|ParseIP)$|^path/filepath\.(Base|Clean|Dir|IsAbs|Join)$`)

// pureWithMutex lists the pure packages whose state is safe for concurrent use.
var pureWithMutex = []string{"demo/ledger", "node/adminapi/failover"}

func TestDeterministicPackagesDoNoIO(t *testing.T) {
	_, files := load(t)
	for _, dir := range pure {
		if !slices.ContainsFunc(files, func(f file) bool { return f.dir == dir }) {
			t.Errorf("the pure package %s does not exist", dir)
		}
	}
	for _, f := range files {
		if f.test || !slices.Contains(pure, f.dir) {
			continue
		}
		imports := importPaths(f.ast)
		for n := range ast.Preorder(f.ast) {
			switch n := n.(type) {
			case *ast.GoStmt:
				t.Errorf("%s starts a goroutine, but its package is pure", f.name)
			case *ast.SelectorExpr:
				name := imports[types.ExprString(n.X)] + "." + n.Sel.Name
				allowedMutex := name == "sync.Mutex" && slices.Contains(pureWithMutex, f.dir)
				if impureNames.MatchString(name) && !pureNames.MatchString(name) && !allowedMutex {
					t.Errorf("%s uses %s, but its package is pure", f.name, name)
				}
			}
		}
	}
}

// importPaths returns the paths that a file imports, by their names in that file.
func importPaths(f *ast.File) map[string]string {
	paths := map[string]string{}
	for _, spec := range f.Imports {
		importPath, _ := strconv.Unquote(spec.Path.Value)
		name := path.Base(importPath)
		if spec.Name != nil {
			name = spec.Name.Name
		}
		paths[name] = importPath
	}
	return paths
}

func callee(c *ast.CallExpr) string {
	if s, ok := c.Fun.(*ast.SelectorExpr); ok {
		if x, ok := s.X.(*ast.Ident); ok {
			return x.Name + "." + s.Sel.Name
		}
	}
	return ""
}

func TestFilesAndFunctionsStaySmall(t *testing.T) {
	fset, files := load(t)
	for _, f := range files {
		if f.lines > fileLinesMax && !ast.IsGenerated(f.ast) {
			t.Errorf("%s has %d lines, at most %d: one noun a file", f.name, f.lines, fileLinesMax)
		}
		if f.test || isTestSupport(f.dir) {
			continue // tables of cases may be long
		}
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || fn.Body == nil || isFlat(fn) {
				continue
			}
			if n := fset.Position(fn.End()).Line - fset.Position(fn.Pos()).Line + 1; n > functionLinesMax {
				t.Errorf("%s: %s has %d lines, at most %d", f.name, fn.Name.Name, n, functionLinesMax)
			}
		}
	}
}

// isFlat reports whether a function consists mostly of one switch, select or returned literal. Such
// a function may be long.
func isFlat(fn *ast.FuncDecl) bool {
	var biggest, total token.Pos
	for _, s := range fn.Body.List {
		size := s.End() - s.Pos()
		total += size
		switch s.(type) {
		case *ast.SwitchStmt, *ast.TypeSwitchStmt, *ast.SelectStmt, *ast.ReturnStmt:
			biggest = max(biggest, size)
		}
	}
	return biggest*10 >= total*8
}

// TestIfInitializersHideNoStatement allows an initializer only if it assigns something that the
// condition tests. Any other statement would look like a part of the test.
func TestIfInitializersHideNoStatement(t *testing.T) {
	fset, files := load(t)
	for _, f := range files {
		for n := range ast.Preorder(f.ast) {
			s, ok := n.(*ast.IfStmt)
			if ok && s.Init != nil && !testsInitializer(s) {
				t.Errorf("%s: the condition does not test the initializer: move it to its own line", fset.Position(s.Pos()))
			}
		}
	}
}

// testsInitializer reports whether the condition of s uses a value that its initializer assigns.
func testsInitializer(s *ast.IfStmt) bool {
	assignment, ok := s.Init.(*ast.AssignStmt)
	if !ok {
		return false
	}
	var assigned []string
	for _, target := range assignment.Lhs {
		assigned = append(assigned, types.ExprString(target))
	}
	for n := range ast.Preorder(s.Cond) {
		if e, ok := n.(ast.Expr); ok && slices.Contains(assigned, types.ExprString(e)) {
			return true
		}
	}
	return false
}

// TestTestsDoNotSleep requires tests to wait on a condition, or to advance a fake clock with
// synctest.Sleep. If elapsed time is itself the injected fault, a trailing "real time:" comment
// must give the reason.
func TestTestsDoNotSleep(t *testing.T) {
	sleeps := regexp.MustCompile(`(^|[{;])\s*(time\.Sleep|<-time\.After|<-time\.NewTimer)\(`)
	_, files := load(t)
	for _, f := range files {
		if !f.test {
			continue
		}
		for i, line := range strings.Split(f.text, "\n") {
			if strings.Contains(line, "time.") && sleeps.MatchString(line) && !strings.Contains(line, "// real time: ") {
				t.Errorf("%s:%d sleeps: wait on a condition, or use synctest.Sleep", f.name, i+1)
			}
		}
	}
}

func TestBannedCalls(t *testing.T) {
	fset, files := load(t)
	for _, f := range files {
		library := !f.test && !below(f.dir, "cmd") && !isTestSupport(f.dir)
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				name := callee(n)
				switch {
				case library && (strings.HasPrefix(name, "fmt.Print") || strings.HasPrefix(name, "log.") && name != "log."):
					if !strings.HasPrefix(name, "log.") || importsStdLog(f.ast) {
						t.Errorf("%s calls %s: return an error, or use the injected logger", fset.Position(n.Pos()), name)
					}
				case library && name == "os.Exit" && f.dir != "node/internal/panics": // a fatal panic must end the process
					t.Errorf("%s exits the process: return an error", fset.Position(n.Pos()))
				}
			case *ast.FuncDecl:
				if n.Name.Name == "init" && n.Recv == nil && f.dir != "tui/earlyterm" && !f.test {
					t.Errorf("%s: init functions hide order; only tui/earlyterm needs one", fset.Position(n.Pos()))
				}
			}
			return true
		})
	}
}

// isTestSupport reports whether dir holds test support code, whose fake processes may print and
// exit.
func isTestSupport(dir string) bool {
	return slices.ContainsFunc(strings.Split(dir, "/"), func(e string) bool { return strings.HasSuffix(e, "test") })
}

func importsStdLog(f *ast.File) bool {
	return slices.ContainsFunc(f.Imports, func(i *ast.ImportSpec) bool { return i.Path.Value == `"log"` })
}

func TestNoUnfinishedWorkMarkers(t *testing.T) {
	words := []string{"TO" + "DO", "FIX" + "ME", "XX" + "X"}
	marks := regexp.MustCompile(`\b(` + strings.Join(words, "|") + `)\b`)
	_, files := load(t)
	for _, f := range files {
		if !slices.ContainsFunc(words, func(word string) bool { return strings.Contains(f.text, word) }) {
			continue // the regular expression is much slower
		}
		for i, line := range strings.Split(f.text, "\n") {
			if marks.MatchString(line) {
				t.Errorf("%s:%d: %s", f.name, i+1, strings.TrimSpace(line))
			}
		}
	}
}

func TestComplexPackagesHaveADesignPage(t *testing.T) {
	for _, d := range []string{"store", "repl", "zkclient", "node", "tui"} {
		if _, err := os.Stat(filepath.Join("..", d, "DESIGN.md")); err != nil {
			t.Error(fmt.Errorf("%s needs a DESIGN.md: %w", d, err))
		}
	}
}
