// Package cmd contains only tests, which enforce the repository's rules.
package cmd

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const (
	fileLinesMax     = 800
	functionLinesMax = 70
)

// topLevel lists the entries allowed in the repository root, in addition to dot-files.
var topLevel = []string{"README.md", "cmd", "demo", "go.mod", "go.sum", "node", "repl", "store", "tui", "zkclient"}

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
	err = filepath.WalkDir("..", func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && strings.HasPrefix(d.Name(), ".") && d.Name() != ".." {
			return fs.SkipDir
		}
		if d.IsDir() || filepath.Ext(p) != ".go" {
			return nil
		}
		src, err := os.ReadFile(p)
		if err != nil {
			return err
		}
		f, err := parser.ParseFile(fileSet, p, src, parser.ParseComments)
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(filepath.ToSlash(p), "../")
		files = append(files, file{dir: path.Dir(name), name: name, test: strings.HasSuffix(name, "_test.go"),
			lines: strings.Count(string(src), "\n"), text: string(src), ast: f})
		return nil
	})
	return files, err
})

func TestRootDirectoryEntries(t *testing.T) {
	entries, err := os.ReadDir("..")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") && !slices.Contains(topLevel, e.Name()) && e.Name() != "baton" {
			t.Errorf("%s does not belong in the root", e.Name())
		}
	}
}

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

// layer lists the packages of this module that a directory tree may import. The first rule with a
// matching prefix applies.
type layer struct {
	dir    string
	may    []string // allowed path prefixes
	maynot []string // forbidden path prefixes; they override may
	tests  []string // packages that only test files may import
}

var layers = []layer{
	{dir: "store", may: []string{"store"}},
	{dir: "repl", may: []string{"repl", "store/record"}, tests: []string{"store/wal"}},
	{dir: "zkclient/resolver", may: []string{}},
	{dir: "zkclient", may: []string{"zkclient"}, tests: []string{"node/tcpproxy"}},
	{dir: "node/tcpproxy", may: []string{"node/sleep"}},
	{dir: "node/textfmt", may: []string{"node/escape"}},
	{dir: "node/listener", may: []string{}},
	{dir: "node/escape", may: []string{}},
	{dir: "node/auth/revocation", may: []string{}},
	{dir: "node/admin/adminapi", may: []string{"node/listener", "repl/quorum", "node/auth/revocation", "zkclient/group", "node/escape", "node/textfmt", "node/internal/host", "zkclient/resolver"}},
	{dir: "node/protocol/stomp", may: []string{"node/protocol/stomp", "node/broker/limit", "node/broker/destination", "node/broker/selector"}, maynot: []string{"node/protocol/stompserver"}},
	{dir: "node/protocol/openwire", may: []string{"node/broker/jms/primitive", "node/protocol/openwire"}, maynot: []string{"node/protocol/openwireserver"}},
	{dir: "node/admin/problem", may: []string{"node/listener", "node/broker/destination", "repl/election", "repl/quorum", "node/textfmt", "node/admin/adminapi", "node/escape"}},
	{dir: "node/admin/deadletter", may: []string{"node/broker/failure", "node/admin/adminapi"}},
	{dir: "node/admin/events", may: []string{"node/admin/adminapi"}},
	{dir: "node/client/shovel", may: []string{"node/broker/jms/primitive", "node/admin/adminapi", "node/broker/destination", "node/broker/route", "node/client", "node/protocol/openwire", "node/client/openwireclient", "node/sleep", "node/protocol/stomp"}},
	{dir: "node/client/openwireclient", may: []string{"node/broker/jms/primitive", "node/protocol/openwire", "zkclient/resolver", "node/sleep"}},
	{dir: "node/client", may: []string{
		"node/client", "repl/tick", "node/internal/host", "zkclient/resolver", "node/sleep",
		"node/protocol/stomp",
	}},
	{dir: "demo/supervisor", may: []string{"node/admin/adminapi", "node/sleep", "demo/supervisor"}},
	{dir: "node/broker/jms/primitive", may: []string{}},
	{dir: "node/broker/brokertest", may: []string{"node/broker", "store"}},
	{dir: "node/broker/policy", may: []string{"node/broker/destination", "store/bytesize", "store/strictyaml"}},
	{dir: "node/broker/route", may: []string{"node/broker/route", "node/broker/destination", "node/broker/selector", "store/strictyaml"}},
	{dir: "node/broker/failure", may: []string{}},
	{dir: "node/broker/queue", may: []string{"node/broker/destination", "node/broker/failure", "node/broker/jms", "node/broker/policy", "node/broker/selector", "store/index", "store/record"}},
	{dir: "node/broker/management", may: []string{"node/broker", "node/internal/panics", "node/admin/adminapi", "node/admin/problem", "store/index", "store/record"}},
	{dir: "node/broker", may: []string{"node/broker", "node/internal/panics", "node/admin/adminapi", "node/sleep", "store/index", "store/record"}, tests: []string{"store", "node/admin/deadletter", "node/admin/problem"}}, // no wire protocol
	{dir: "node/nodetest", may: []string{"node", "store", "repl", "zkclient"}, tests: []string{"demo/ledger"}},
	{dir: "node", may: []string{"node", "store", "repl", "zkclient"}},
	{dir: "demo/ensemble", may: []string{"demo/ensemble", "demo/supervisor", "node/sleep", "zkclient"}},
	{dir: "demo/corruption", may: []string{"demo/corruption", "store"}},                                                                                                                              // needs the file formats
	{dir: "demo/torture", may: []string{"demo", "repl/quorum", "node/admin/adminapi", "node/admin/deadletter", "node/client", "node/protocol/stomp", "node/sleep", "store/inspect", "store/record"}}, // verifies the logs
	{dir: "demo/fault", may: []string{}},
	{dir: "demo/lesson/runner", may: []string{"demo", "node/admin/adminapi", "node/admin/problem", "node/sleep", "node/textfmt"}},
	{dir: "demo/lesson", may: []string{
		"demo/fault", "demo/ledger", "node/admin/adminapi", "node/admin/failover", "node/admin/problem",
		"node/sleep", "node/textfmt", "repl/election", "repl/quorum",
	}}, // no process launcher
	{dir: "demo", may: []string{
		"node/listener", "demo", "repl/election", "repl/quorum", "repl/tick", "node/admin/problem",
		"node/textfmt", "node/tcpproxy", "node/admin/adminapi", "node/admin/failover",
		"zkclient/fourletter", "zkclient/porttest", "node/client", "node/protocol/openwire",
		"node/client/openwireclient", "node/sleep", "node/protocol/stomp", "demo/supervisor",
		"store/durable", "store/vfs", "demo/ensemble",
	}},
	{dir: "tui/serve", may: []string{"tui", "demo/lesson/runner", "node/sleep", "repl/connlimit", "store/durable"}},
	{dir: "tui/local", may: []string{"tui", "demo", "node/admin/adminapi", "node/admin/failover"}},
	{dir: "tui", may: []string{"node/listener", "tui", "node/textfmt", "node/escape", "demo", "zkclient", "repl/election", "repl/quorum", "store/durable", "store/record", "node/admin/adminapi", "node/admin/deadletter", "node/broker/destination", "node/admin/failover", "node/admin/problem", "node/client", "node/sleep"}, maynot: []string{"demo/cluster", "demo/ensemble", "demo/supervisor"}},
	{dir: "cmd", may: []string{""}},
}

// modulePath returns the module path that go.mod declares.
func modulePath(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile(`(?m)^module\s+"?([^\s"]+)`).FindSubmatch(text)
	if m == nil {
		t.Fatal("go.mod has no module line")
	}
	return string(m[1])
}

func TestImportLayers(t *testing.T) {
	_, files := load(t)
	prefix, checked := modulePath(t)+"/", 0
	defer func() {
		if checked == 0 {
			t.Errorf("no import starts with %q, so no rule was checked", prefix)
		}
	}()
	for _, f := range files {
		i := slices.IndexFunc(layers, func(l layer) bool { return below(f.dir, l.dir) })
		if i < 0 {
			t.Errorf("%s: no import rule for its directory", f.name)
			continue
		}
		for _, imp := range f.ast.Imports {
			p, _ := strconv.Unquote(imp.Path.Value)
			if strings.HasPrefix(p, "github.com/charmbracelet/bubbletea") && !below(f.dir, "tui") {
				t.Errorf("%s imports bubbletea, which belongs to tui alone", f.name)
			}
			own, ok := strings.CutPrefix(p, prefix)
			if !ok || own == f.dir || f.test && strings.Contains(own+"/", "test/") {
				continue // test support packages may be used by tests everywhere
			}
			if f.test && slices.Contains(layers[i].tests, own) {
				continue
			}
			checked++
			fits := func(d string) bool { return d == "" || below(own, d) }
			if !slices.ContainsFunc(layers[i].may, fits) || slices.ContainsFunc(layers[i].maynot, fits) {
				t.Errorf("%s imports %s; %s may import only %v", f.name, own, layers[i].dir, layers[i].may)
			}
		}
	}
}

func below(dir, top string) bool { return dir == top || strings.HasPrefix(dir, top+"/") }

// pure lists the packages that hold safety rules. They use no clock, goroutine, file or socket.
var pure = []string{"store/record", "store/wal/internal/logstate", "repl/quorum", "repl/progress", "repl/election", "repl/election/forecast", "node/protocol/stomp", "node/protocol/openwire", "node/broker/destination", "node/broker/jms", "node/broker/jms/primitive", "node/broker/jms/xstream", "node/protocol/openwireserver/convert", "node/protocol/openwireserver/deliverymode", "node/broker/selector", "demo/history"}

func TestDeterministicPackagesDoNoIO(t *testing.T) {
	_, files := load(t)
	for _, f := range files {
		if f.test || !slices.Contains(pure, f.dir) {
			continue
		}
		for _, imp := range f.ast.Imports {
			if p, _ := strconv.Unquote(imp.Path.Value); slices.Contains([]string{"os", "net", "sync", "context", "path/filepath"}, p) {
				t.Errorf("%s imports %s, but its package is pure", f.name, p)
			}
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if _, ok := n.(*ast.GoStmt); ok {
				t.Errorf("%s starts a goroutine, but its package is pure", f.name)
			}
			if c, ok := n.(*ast.CallExpr); ok && slices.Contains([]string{"time.Now", "time.Since", "time.Until", "time.After"}, callee(c)) {
				t.Errorf("%s calls %s, but its package is pure", f.name, callee(c))
			}
			return true
		})
	}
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

// TestTestsDoNotSleep requires tests to wait on a condition, or to advance a fake clock with
// clocktest.Advance. If elapsed time is itself the injected fault, a trailing "real time:" comment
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
				t.Errorf("%s:%d sleeps: wait on a condition, or use clocktest.Advance", f.name, i+1)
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
	marks := regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME|XX` + `X)\b`)
	_, files := load(t)
	for _, f := range files {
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
