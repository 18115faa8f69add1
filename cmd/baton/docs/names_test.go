package docs_test

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/cmd/internal/rootcmd"
	"baton/node/adminapi"
	"baton/node/broker/policy"
)

const namesFile = "testdata/names.txt"

const namesHeader = `# The names that users' programs and files may contain. Each line has the form "KIND SCOPE: NAME...".
# To add names, run: go test ./cmd/baton/docs -update
# To remove a name, delete it here, and add an upgrade step to .github/CHANGELOG.md.
`

// TestNoNameIsRemoved compares the names in Baton's interface with the list. -update only extends the list.
func TestNoNameIsRemoved(t *testing.T) {
	text, err := os.ReadFile(namesFile)
	require.NoError(t, err)
	listed := parseNames(string(text))
	current := currentNames(t)

	if removed := listed.without(current); len(removed) > 0 {
		t.Errorf("these names no longer exist, which breaks the programs that use them:\n%s"+
			"Restore them, or delete them from %s and add an upgrade step to .github/CHANGELOG.md.", removed, namesFile)
	}
	added := current.without(listed)
	if *update {
		maps.Copy(listed, added)
		require.NoError(t, os.WriteFile(namesFile, []byte(namesHeader+listed.String()), 0o644))
	} else if len(added) > 0 {
		t.Errorf("%s lacks these names; run: go test ./cmd/baton/docs -update\n%s", namesFile, added)
	}
}

// scopedName is a name and the place where it is valid, such as "--count" in "flag baton receive".
type scopedName struct{ scope, name string }

type nameSet map[scopedName]bool

func (s nameSet) add(scope string, names ...string) {
	for _, name := range names {
		s[scopedName{scope, name}] = true
	}
}

func (s nameSet) without(other nameSet) nameSet {
	rest := maps.Clone(s)
	maps.DeleteFunc(rest, func(n scopedName, _ bool) bool { return other[n] })
	return rest
}

// String returns one line for each scope, in sorted order.
func (s nameSet) String() string {
	byScope := map[string][]string{}
	for n := range s {
		byScope[n.scope] = append(byScope[n.scope], n.name)
	}
	var text strings.Builder
	for _, scope := range slices.Sorted(maps.Keys(byScope)) {
		slices.Sort(byScope[scope])
		fmt.Fprintf(&text, "%s: %s\n", scope, strings.Join(byScope[scope], " "))
	}
	return text.String()
}

// parseNames is the inverse of [nameSet.String]. It skips comments.
func parseNames(text string) nameSet {
	s := nameSet{}
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "#") {
			scope, names, _ := strings.Cut(line, ": ")
			s.add(scope, strings.Fields(names)...)
		}
	}
	return s
}

// currentNames returns the names in the interface of this build.
func currentNames(t *testing.T) nameSet {
	s := nameSet{}
	source := loadSource(t)
	addCommand(t, s, source, rootcmd.NewTree())
	addVariables(t, s, source)
	addConfigKeys(t, s, source)
	source.addRoutes(s)
	source.addSharedOutput(s)
	for _, e := range adminapi.ErrorCodes {
		s.add("code error", e.Code)
	}
	for _, e := range cli.ExitCodes {
		s.add("code exit", strconv.Itoa(e.Code))
	}
	for _, m := range describeMetrics(t) {
		s.add("metric "+m.Name, m.Type)
		s.add("metric "+m.Name, m.Labels...)
	}
	return s
}

// addCommand adds the names, flags, variables and JSON keys of c and its subcommands.
func addCommand(t *testing.T, s nameSet, source *source, c *cobra.Command) {
	path := c.CommandPath()
	c.Flags().VisitAll(func(f *pflag.Flag) {
		s.add("flag "+path, "--"+f.Name)
		if f.Shorthand != "" {
			s.add("flag "+path, "-"+f.Shorthand+"=--"+f.Name)
		}
		if cli.ReadsEnv(c, f.Name) {
			s.add("variable "+path, cli.EnvName(f.Name))
		}
	})
	for _, sub := range c.Commands() {
		s.add("command "+path, sub.Name())
		for _, alias := range sub.Aliases {
			s.add("command "+path, alias+"="+sub.Name())
		}
		addCommand(t, s, source, sub)
	}
	copiesResponse := path == "baton queue export" // it has the keys of baton receive
	if c.Flag("output") != nil && !c.HasSubCommands() && !copiesResponse {
		before := len(s)
		source.addOutput(s, c)
		if len(s) == before {
			t.Errorf("found no JSON keys for %s: print its result with cli.Print, or extend streamPackages", path)
		}
	}
}

// addVariables adds the environment variables that the source spells out. They belong to no flag.
func addVariables(t *testing.T, s nameSet, source *source) {
	variable := regexp.MustCompile(`[eE]nv\("([A-Z_]+)"\)|"((?:BATON|XDG)_[A-Z_]+)"`)
	for _, p := range source.packages {
		if !p.isOwn() {
			continue
		}
		for _, m := range variable.FindAllStringSubmatch(readSource(t, p.relativePath()), -1) {
			s.add("variable", m[1]+m[2])
		}
	}
}

// addConfigKeys adds the keys of a node's file, of a context and of the users file.
func addConfigKeys(t *testing.T, s nameSet, source *source) {
	root := rootcmd.NewTree()
	run, _, err := root.Find([]string{"node", "run"})
	require.NoError(t, err)
	run.Flags().VisitAll(func(f *pflag.Flag) {
		err := cli.ApplyConfigText(run, []byte(f.Name+": 1"))
		if err == nil || !strings.Contains(err.Error(), "unknown key") {
			s.add("config node", f.Name)
		}
	})
	s.add("config node", slices.Collect(maps.Keys(cli.ConfigFileOf(run.Flags()).Sections))...)
	for _, key := range policy.Keys() {
		s.add("config node .destinations[]", key.Name)
	}
	if _, err := policy.Parse([]byte("destinations: [{match: /queue/a}]"), policy.Default()); err == nil {
		s.add("config node .destinations[]", "match")
	}
	source.addYAML(s, "config node", "node/broker/route")
	source.addYAML(s, "config users", "node/auth")

	// The keys of a context are the names of the flags with which a command connects to a cluster.
	list, _, err := root.Find([]string{"queue", "list"})
	require.NoError(t, err)
	list.Flags().VisitAll(func(f *pflag.Flag) {
		if cli.ReadsEnv(list, f.Name) && !slices.Contains([]string{"config", "output", cli.ClusterFlag}, f.Name) {
			s.add("config context", f.Name)
		}
	})
}
