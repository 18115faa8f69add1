package stompserver_test

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// testsIn returns the names of the tests of a package of this repository.
func testsIn(t *testing.T, pkg string) map[string]bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("..", "..", "..", filepath.FromSlash(pkg), "[^.]*_test.go"))
	require.NoError(t, err)
	declared := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	names := map[string]bool{}
	for _, file := range files {
		b, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, m := range declared.FindAllSubmatch(b, -1) {
			names[string(m[1])] = true
		}
	}
	return names
}

// Every row of the feature tables in both protocol references names at least one test, and all named
// tests exist. A feature table has the last column "Tests".
func TestFeaturesAreTested(t *testing.T) {
	named := regexp.MustCompile("`(?:([a-z0-9/]+) )?(Test\\w+)`")
	known := map[string]map[string]bool{}
	for _, protocol := range []string{"stomp", "openwire"} {
		page, err := os.ReadFile(filepath.Join("..", "..", "..", "cmd", "baton", "docs", "reference", protocol+".md"))
		require.NoError(t, err)
		own, _, _ := strings.Cut(string(page), "## ActiveMQ's own tests")
		rows, inFeatures := 0, false
		for line := range strings.Lines(own) {
			cells := strings.Split(strings.Trim(line, "| \n"), " | ")
			last := cells[len(cells)-1]
			inFeatures = strings.HasPrefix(line, "| ") && (inFeatures || last == "Tests")
			if !inFeatures || last == "Tests" || last == "---" {
				continue
			}
			rows++
			tests := named.FindAllStringSubmatch(last, -1)
			require.NotEmpty(t, tests, "the row names no test: %s", line)
			for _, m := range tests {
				pkg := cmp.Or(m[1], "node/protocol/"+protocol+"server")
				if known[pkg] == nil {
					known[pkg] = testsIn(t, pkg)
				}
				require.True(t, known[pkg][m[2]], "there is no test %s in %s: %s", m[2], pkg, line)
			}
		}
		require.Greater(t, rows, 20, protocol)
	}
}
