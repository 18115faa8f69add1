package cmd

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"baton/cmd/batontest"
)

// homePackage is the only package that locates the user's files.
const homePackage = "cmd/internal/cli"

func TestMain(m *testing.M) { os.Exit(batontest.RunInTempHome(m)) }

// The directories of package os differ between platforms, so the manual could not name them.
func TestOnlyOneFunctionLocatesTheHomeDirectory(t *testing.T) {
	lookups := []string{
		"os.UserHomeDir",
		"os.UserConfigDir",
		"os.UserCacheDir",
		".HomeDir",
		`Getenv("HOME"`,
		`Getenv("XDG_`,
		`LookupEnv("HOME"`,
		`LookupEnv("XDG_`,
	}
	_, files := load(t)
	for _, f := range files {
		switch f.name {
		case homePackage + "/state_dir.go", "cmd/batontest/home.go", "cmd/batontest/home_test.go", "cmd/home_test.go":
			continue
		}
		for _, lookup := range lookups {
			if strings.Contains(f.text, lookup) {
				t.Errorf("%s contains %s: use cli.ClustersDir or cli.StateDir", f.name, lookup)
			}
		}
	}
}

// A test can reach the user's files if it links homePackage, or if it runs the executable.
func TestTestsUseATemporaryHomeDirectory(t *testing.T) {
	_, files := load(t)
	prefix := modulePath(t) + "/"
	imports := map[string][]string{}
	tested := map[string]bool{}
	isolated := map[string]bool{}
	for _, f := range files {
		if !below(f.dir, "cmd") {
			continue // Go does not let other packages import homePackage
		}
		for _, imp := range f.ast.Imports {
			path, _ := strconv.Unquote(imp.Path.Value)
			imports[f.dir] = append(imports[f.dir], strings.TrimPrefix(path, prefix))
		}
		if f.test {
			tested[f.dir] = true
			hasMain := strings.Contains(f.text, "\nfunc TestMain(")
			isolated[f.dir] = isolated[f.dir] || hasMain && strings.Contains(f.text, "batontest.RunInTempHome(")
		}
	}
	for dir := range tested {
		reaches := below(dir, "cmd/e2e") || slices.Contains(dependencies(imports, dir), homePackage)
		if reaches && !isolated[dir] {
			t.Errorf("the tests of %s can reach the user's files: call batontest.RunInTempHome(m) in TestMain", dir)
		}
	}
}

// RunInTempHome unsets a variable that is missing from the list. A test that needs it would skip without an error.
func TestVariablesOfTheTestsAreKept(t *testing.T) {
	variable := regexp.MustCompile(`(Setenv\()?"(BATON_\w+)"`)
	_, files := load(t)
	isolated := map[string]bool{}
	for _, f := range files {
		isolated[f.dir] = isolated[f.dir] || strings.Contains(f.text, "batontest.RunInTempHome(")
	}
	for _, f := range files {
		canRunInTempHome := f.test && isolated[f.dir] || !f.test && isTestSupport(f.dir)
		if !canRunInTempHome {
			continue
		}
		for _, match := range variable.FindAllStringSubmatch(f.text, -1) {
			isSetByTest := match[1] != ""
			if !isSetByTest && !slices.Contains(batontest.TestVariables, match[2]) {
				t.Errorf("%s uses %s: add it to batontest.TestVariables", f.name, match[2])
			}
		}
	}
}

// dependencies returns dir and all packages that it imports, directly or indirectly.
func dependencies(imports map[string][]string, dir string) []string {
	all := []string{dir}
	for i := 0; i < len(all); i++ {
		for _, imported := range imports[all[i]] {
			if !slices.Contains(all, imported) {
				all = append(all, imported)
			}
		}
	}
	return all
}
