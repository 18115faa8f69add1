package cmd

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A layer lists the packages of this module that a directory tree may import. A tree may always import
// itself and store/sysdep. Every entry stands for a directory and everything below it.
type layer struct {
	dir    string
	may    []string
	mayNot []string // overrides may
}

// statusRules are the packages with which a client of the admin API reads a status.
var statusRules = []string{
	"node/adminapi",
	"node/health",
	"node/listener",
	"node/broker/destination",
	"repl/election",
	"repl/quorum",
}

// layers holds the import rules. The first rule that matches a directory applies. The rules do not
// apply to test files and test support packages.
var layers = []layer{
	{dir: "store"},
	{dir: "zkclient"},
	{
		dir: "repl",
		may: []string{"store/record"},
	},
	{
		dir: "node/pkg",
		may: []string{"repl/tick", "store/vfs"},
	},
	{
		dir: "node/adminapi",
		may: append([]string{
			"node/pkg",
			"node/auth/revocation",
			"node/broker/failure",
			"node/internal/host",
			"zkclient/group",
			"zkclient/resolver",
		}, statusRules...),
	},
	{
		dir: "node/health",
		may: append([]string{"node/pkg"}, statusRules...),
	},
	{
		dir: "node/broker", // knows no wire protocol and no replication
		may: []string{
			"node/pkg",
			"node/adminapi",
			"node/health",
			"node/internal/panics",
			"store/index",
			"store/record",
			"store/space",
			"store/vfs",
		},
	},
	{
		dir: "node/client", // contains no server
		may: []string{
			"node/pkg",
			"node/adminapi",
			"node/broker/destination",
			"node/broker/jms",
			"node/broker/route",
			"node/internal/host",
			"node/protocol/openwire",
			"node/protocol/stomp",
			"repl/tick",
			"zkclient/resolver",
		},
	},
	{
		dir: "node",
		may: []string{"store", "repl", "zkclient"},
	},
	{
		dir: "demo", // runs the nodes as processes
		may: append([]string{
			"node/broker/policy", // lesson files contain destination policies
			"node/pkg",
			"node/client",
			"node/protocol/openwire",
			"node/protocol/stomp",
			"repl/tick",
			"store",
			"zkclient",
		}, statusRules...),
	},
	{
		dir: "tui/local",
		may: []string{"tui", "demo", "node/adminapi", "node/client"},
	},
	{
		dir: "tui",
		may: append([]string{
			"cmd/baton/docs", // the manual, which imports no package of this module
			"demo",
			"node/broker/policy",
			"node/pkg",
			"node/client",
			"repl/connlimit",
			"store/record",
			"zkclient",
		}, statusRules...),
		mayNot: []string{"demo/cluster", "demo/ensemble", "demo/supervisor"}, // only tui/local starts processes
	},
	{
		dir: "cmd",
		may: []string{"tui", "demo", "node", "store", "repl", "zkclient"},
	},
}

// allows reports whether the tree of l may import the package in dir.
func (l layer) allows(dir string) bool {
	contains := func(top string) bool { return below(dir, top) }
	if slices.ContainsFunc(l.mayNot, contains) {
		return false
	}
	return contains(l.dir) || dir == "store/sysdep" || slices.ContainsFunc(l.may, contains)
}

func TestImportLayers(t *testing.T) {
	_, files := load(t)
	prefix := modulePath(t) + "/"
	checked := 0
	for _, f := range files {
		if f.test || isTestSupport(f.dir) {
			continue
		}
		i := slices.IndexFunc(layers, func(l layer) bool { return below(f.dir, l.dir) })
		if i < 0 {
			t.Errorf("%s: no import rule for its directory", f.name)
			continue
		}
		for _, imp := range f.ast.Imports {
			path, _ := strconv.Unquote(imp.Path.Value)
			if below(path, "github.com/charmbracelet/bubbletea") && !below(f.dir, "tui") {
				t.Errorf("%s imports bubbletea, which only tui may import", f.name)
			}
			dir, own := strings.CutPrefix(path, prefix)
			if !own {
				continue
			}
			checked++
			if isTestSupport(dir) || !layers[i].allows(dir) {
				t.Errorf("%s imports %s, which the rule for %s does not allow", f.name, dir, layers[i].dir)
			}
		}
	}
	if checked == 0 {
		t.Errorf("no import starts with %q, so no rule was checked", prefix)
	}
}

// brokerLayers lists the layers of the broker, lowest first.
var brokerLayers = []string{
	"node/broker/internal/settings",
	"node/broker/internal/dispatch",
	"node/broker/internal/fanout",
	"node/broker/internal/transaction",
	"node/broker/internal/session",
	"node/broker",
}

// TestBrokerLayers requires that a layer imports no higher layer, and that the broker's other packages import no layer.
func TestBrokerLayers(t *testing.T) {
	_, files := load(t)
	prefix := modulePath(t) + "/"
	for _, f := range files {
		if f.test || isTestSupport(f.dir) || !below(f.dir, "node/broker") {
			continue
		}
		level := slices.Index(brokerLayers, f.dir) // -1 for a package that is not a layer
		for _, imp := range f.ast.Imports {
			path, _ := strconv.Unquote(imp.Path.Value)
			dir := strings.TrimPrefix(path, prefix)
			if slices.Index(brokerLayers, dir) > level {
				t.Errorf("%s imports the higher layer %s", f.name, dir)
			}
		}
	}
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

// below reports whether dir is top or a directory below it.
func below(dir, top string) bool {
	return dir == top || strings.HasPrefix(dir, top+"/")
}
