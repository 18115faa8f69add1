package docs_test

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/cmd/internal/rootcmd"
	"baton/cmd/internal/xmlimport"
	"baton/demo/fault"
	"baton/demo/lesson/lessonfile"
	"baton/node/admin"
	"baton/node/admin/metrics"
	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/broker/selector"
	"baton/node/pkg/bytesize"
	"baton/repl/election"
)

var update = flag.Bool("update", false, "rewrite the generated reference pages")

const generatedNotice = "\n<!-- Generated from the code and testdata/reference.tmpl. Do not edit.\n" +
	"     To update: go test ./cmd/baton/docs -update -->\n"

// TestReferenceIsCurrent renders each page of testdata/reference.tmpl and compares it with the
// committed file.
func TestReferenceIsCurrent(t *testing.T) {
	root := rootcmd.NewTree()
	commands := describeCommands(t, root)
	groups := extractFlagGroups(t, commands)
	run, _, err := root.Find([]string{"node", "run"})
	require.NoError(t, err)
	data := map[string]any{
		"Commands":      commands,
		"FlagGroups":    groups,
		"ErrorCodes":    adminapi.ErrorCodes,
		"ExitCodes":     cli.ExitCodes,
		"JSON":          cli.JSONConvention,
		"Sections":      settingSections(run),
		"PolicyExample": policyExample(t, run),
		"Policy":        policy.Default(),
		"PolicyKeys":    policy.Keys(),
		"Metrics":       describeMetrics(t),
		"Routes":        describeRoutes(t),
		"Import":        describeImport(),
		"Lesson":        describeLessonFiles(),
		"Max": map[string]int64{
			"Body":             broker.BodyMax,
			"Headers":          broker.HeadersMax,
			"Transaction":      broker.TransactionMax,
			"Copies":           broker.CopiesMax,
			"CopyBytes":        broker.CopyBytesMax,
			"CopyCharge":       broker.CopyBytes,
			"Name":             destination.NameMax,
			"Parts":            destination.PartsMax,
			"Identity":         destination.IdentityMax,
			"Selector":         selector.TextMax,
			"SelectorDepth":    selector.DepthMax,
			"Members":          election.MaxReplicas,
			"SelectorRegex":    selector.RegexBytesMax,
			"Series":           metrics.QueuesMax,
			"Publish":          adminapi.PublishMax,
			"Move":             adminapi.MoveMax,
			"AdminConnections": admin.ConnectionsMax,
			"AdminMemory":      admin.BufferMemory,
			"Page":             adminapi.BrowseLimitMax,
			"PageBody":         adminapi.BrowseBodyMax,
			"IdleGroups":       broker.IdleGroupsMax,
		},
	}
	pages, err := template.New("").Option("missingkey=error").Funcs(template.FuncMap{
		"size":    bytesize.Format,
		"wrap":    wrap,
		"anchor":  strings.NewReplacer(" ", "-").Replace,
		"setting": func(name string) setting { return describeSetting(run.Flags().Lookup(name)) },
		"listeners": func() (list []setting) {
			run.Flags().VisitAll(func(f *pflag.Flag) {
				if !f.Hidden && (strings.HasPrefix(f.Name, "listen-") || strings.HasPrefix(f.Name, "advertise-")) {
					list = append(list, describeSetting(f))
				}
			})
			return list
		},
		"port": func(name string) string {
			_, port, _ := strings.Cut(run.Flags().Lookup(name).DefValue, ":")
			return port
		},
	}).ParseFiles("testdata/reference.tmpl")
	require.NoError(t, err)
	for _, name := range []string{"cli", "configuration", "ports", "limits", "metrics", "http-api", "activemq-import", "lessons"} {
		t.Run(name, func(t *testing.T) {
			var page strings.Builder
			require.NoError(t, pages.ExecuteTemplate(&page, name, data))
			path := "reference/" + name + ".md"
			want := page.String() + generatedNotice
			if *update {
				require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
			}
			got, err := os.ReadFile(path)
			require.NoError(t, err)
			if string(got) != want {
				t.Errorf("%s is stale; run: go test ./cmd/baton/docs -update", path)
			}
		})
	}
}

type command struct {
	Path, Short, Help string
	Depth             int
	Global            []string // names of the global flags that the command accepts
	Timeout           string   // default of --timeout; "" if the command lacks the flag
	Groups            []string // titles of the flag groups that the command accepts
}

// Shared returns the sentence that lists the flags which the page omits from the command's help.
func (c command) Shared() string {
	var list []string
	for _, name := range c.Global {
		item := "`" + name + "`"
		if name == "--timeout" && c.Timeout != "" {
			item += " (default " + c.Timeout + ")"
		}
		list = append(list, item)
	}
	for _, title := range c.Groups {
		title = strings.ToLower(title)
		list = append(list, fmt.Sprintf("[%s](#%s)", title, strings.ReplaceAll(title, " ", "-")))
	}
	if len(list) == 0 {
		return ""
	}
	return "Other flags: " + strings.Join(list, ", ") + "."
}

// flagGroup is a set of flags that the page describes once.
type flagGroup struct {
	Title  string
	source string // path of the command whose help describes the flags
	flags  string // names, separated by spaces
	Text   string // the rows of the help
}

// extractFlagGroups returns the flag groups, and replaces each group in the commands with its title.
// A command keeps its own rows unless it has all flags of the group with the same descriptions.
func extractFlagGroups(t *testing.T, commands []command) []flagGroup {
	groups := []flagGroup{
		{
			Title:  "Connection flags",
			source: "baton",
			flags:  "--cluster --config --endpoints --zk --zk-path --zk-tls --zk-password-file --ca --cert",
		},
		{Title: "Credential flags", source: "baton", flags: "--token-file --login --passcode-file"},
		{Title: "Display flags", source: "baton demo", flags: "--theme --color --ascii --no-mouse"},
		{Title: "Audience flags", source: "baton demo", flags: "--serve --serve-keys"},
		{Title: "Local cluster flags", source: "baton demo", flags: "--base-port --zk"},
		{Title: "Workload flags", source: "baton demo", flags: "--rate --producers --consumers --body-size --queues"},
		{Title: "Selection flags", source: "baton queue browse", flags: "--message --selector --text"},
		{Title: "Dead-letter flags", source: "baton queue browse", flags: "--origin --group"},
	}
	emptySection := regexp.MustCompile(`(?m)^\n[\w ]*[Ff]lags:\n(\n|\z)`)
	for i := range groups {
		g := &groups[i]
		source := commands[slices.IndexFunc(commands, func(c command) bool { return c.Path == g.source })]
		names := strings.Fields(g.flags)
		rows := []string{}
		for _, name := range names {
			row := regexp.MustCompile(`(?m)^ {6}` + name + `( .*[^\\\n])?\n( {30}.*\n)*`).FindString(source.Help)
			require.NotEmpty(t, row, "the help of %s lacks %s", g.source, name)
			rows = append(rows, row)
		}
		g.Text = strings.Join(rows, "")
		for j := range commands {
			c := &commands[j]
			switch {
			case g.source == "baton" && c.Depth > 0 && every(names, func(name string) bool {
				return slices.Contains(c.Global, name)
			}):
				c.Global = slices.DeleteFunc(c.Global, func(name string) bool { return slices.Contains(names, name) })
			case every(rows, func(row string) bool { return strings.Contains(c.Help, row) }):
				for _, row := range rows {
					c.Help = emptySection.ReplaceAllString(strings.Replace(c.Help, row, "", 1), "$1")
				}
			default:
				continue
			}
			c.Groups = append(c.Groups, g.Title)
		}
	}
	return groups
}

// every reports whether ok is true for every item.
func every(items []string, ok func(string) bool) bool {
	return !slices.ContainsFunc(items, func(item string) bool { return !ok(item) })
}

// describeCommands returns the help of c and of its visible subcommands. Only the root command
// keeps the descriptions of the global flags.
func describeCommands(t *testing.T, c *cobra.Command) []command {
	var out strings.Builder
	c.SetOut(&out)
	require.NoError(t, c.Help())
	d := command{Path: c.CommandPath(), Short: c.Short, Depth: strings.Count(c.CommandPath(), " ")}
	end := "\nGlobal flags:\n"
	if !c.HasParent() {
		end = "\nExit codes:\n"
	}
	help, rest, found := strings.Cut(out.String(), end)
	require.True(t, found, "the help of %s has no section %q", d.Path, end)
	d.Help = help
	for _, m := range regexp.MustCompile(`(?m)^  (?:-\w,|   ) (--[\w-]+)`).FindAllStringSubmatch(rest, -1) {
		if m[1] != "--help" {
			d.Global = append(d.Global, m[1])
		}
	}
	if m := regexp.MustCompile(`(?s)--timeout .*?\(default\s+(\w+)\)`).FindStringSubmatch(rest); m != nil {
		d.Timeout = m[1]
	}
	list := []command{d}
	for _, sub := range c.Commands() {
		if !sub.Hidden {
			list = append(list, describeCommands(t, sub)...)
		}
	}
	return list
}

type setting struct{ Key, Env, Default, Description string }

func describeSetting(f *pflag.Flag) setting {
	_, usage := pflag.UnquoteUsage(f)
	s := setting{Key: f.Name, Env: cli.EnvName(f.Name), Description: strings.ReplaceAll(usage, "|", `\|`)}
	if value := strings.Trim(f.DefValue, "[]"); value != "" {
		s.Default = "`" + value + "`"
	}
	return s
}

type section struct {
	Title    string
	Settings []setting
}

// settingSections groups the configuration keys as the help of "node run" groups its flags.
func settingSections(run *cobra.Command) (list []section) {
	run.Flags().SortFlags = false
	run.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" || f.Name == "config" {
			return
		}
		title := strings.TrimSuffix(cli.SectionOf(f), " flags") + " settings"
		i := slices.IndexFunc(list, func(s section) bool { return s.Title == title })
		if i < 0 {
			i = len(list)
			list = append(list, section{Title: title})
		}
		list[i].Settings = append(list[i].Settings, describeSetting(f))
	})
	return list
}

// policyExample returns the example of destination policies in the help, without its indentation.
func policyExample(t *testing.T, run *cobra.Command) string {
	start := strings.Index(run.Long, "destinations:\n")
	require.Positive(t, start, "the help has no example of a destination policy")
	example, _, _ := strings.Cut(run.Long[start:], "\n\n")
	return strings.ReplaceAll(example, "\n  ", "\n")
}

// wrap refills a paragraph to 100 columns.
func wrap(text string) string {
	line := regexp.MustCompile(`(.{1,100}) `)
	return strings.TrimSpace(line.ReplaceAllString(strings.Join(strings.Fields(text), " ")+" ", "$1\n"))
}

// sampleNode has every feature that adds a metric.
type sampleNode struct{ status adminapi.Status }

func (n sampleNode) Status() adminapi.Status { return n.status }
func (sampleNode) Topics() ([]adminapi.Topic, error) {
	return []adminapi.Topic{{Name: "prices"}}, nil
}
func (sampleNode) Queues() []adminapi.Queue {
	return []adminapi.Queue{{
		Name:      "orders",
		Selectors: &adminapi.QueueSelectors{},
		Alarms:    []adminapi.Alarm{{Kind: "messages"}},
	}}
}

type metric struct {
	Name, Help, Type string
	Labels           []string
}

// describeMetrics scrapes a sample node. It fails if the scrape lacks a declared metric.
func describeMetrics(t *testing.T) (list []metric) {
	var n sampleNode
	const status = `{
		"role": "leader",
		"process": {"store_bytes": 1, "disk_free_bytes": 1, "disk_size_bytes": 1},
		"usage": {"store": {"limit": 1}},
		"zookeeper": {"ensemble": [{"address": "zk1:2181"}]},
		"users": {},
		"config_file": {},
		"followers": [{"node": "n2", "lag_bytes": 0, "lag_seconds": 0}],
		"counters": {"commit_p99_ms": 1},
		"security": {"tls": true, "file": "tls.crt", "expires": "2030-01-01T00:00:00Z"}
	}`
	require.NoError(t, json.Unmarshal([]byte(status), &n.status))
	scrape := httptest.NewRecorder()
	metrics.Handler(n).ServeHTTP(scrape, httptest.NewRequest("GET", "/metrics", nil))
	problems, err := promlint.New(strings.NewReader(scrape.Body.String())).Lint()
	require.NoError(t, err)
	require.Empty(t, problems, "promtool check metrics must pass")
	family := regexp.MustCompile(`# HELP (baton_\w+) (.*)\n# TYPE \w+ (\w+)\n(.*)`)
	rebuilding := func() adminapi.Startup { return adminapi.Startup{RebuildPercent: new(50)} }
	metrics.StartingHandler("", rebuilding).ServeHTTP(scrape, httptest.NewRequest("GET", "/metrics", nil)) // appends to the body
	var names, declared []string
	for _, m := range family.FindAllStringSubmatch(scrape.Body.String(), -1) {
		if slices.Contains(names, m[1]) {
			continue
		}
		d := metric{Name: m[1], Help: m[2], Type: m[3]}
		for _, label := range regexp.MustCompile(`(\w+)="`).FindAllStringSubmatch(m[4], -1) {
			d.Labels = append(d.Labels, label[1])
		}
		list = append(list, d)
		names = append(names, d.Name)
	}
	for _, m := range regexp.MustCompile(`newDesc\("(\w+)"`).FindAllStringSubmatch(readSource(t, "node/admin/metrics"), -1) {
		declared = append(declared, "baton_"+m[1])
	}
	require.ElementsMatch(t, declared, names, "sampleNode must export every metric")
	slices.SortFunc(list, func(a, b metric) int { return strings.Compare(a.Name, b.Name) })
	return list
}

type route struct{ Pattern, Role, Description string }

// describeRoutes joins the route table of package admin with the descriptions in
// testdata/routes.txt. It fails unless both have the same routes.
func describeRoutes(t *testing.T) (list []route) {
	source := readSource(t, "node/admin")
	for _, m := range regexp.MustCompile(`const (\w+Route) = (".*")`).FindAllStringSubmatch(source, -1) {
		source = strings.ReplaceAll(source, ", "+m[1]+",", ", "+m[2]+",")
	}
	text, err := os.ReadFile("testdata/routes.txt")
	require.NoError(t, err)
	descriptions := map[string]string{}
	for line := range strings.Lines(string(text)) {
		pattern, description, _ := strings.Cut(strings.TrimSpace(line), ": ")
		descriptions[pattern] = description
	}
	for _, m := range regexp.MustCompile(`\{"[^"]+", (.+?), auth\.(\w+), `).FindAllStringSubmatch(source, -1) {
		pattern := strings.Trim(m[1], `"`)
		require.NotEmpty(t, descriptions[pattern], "describe %s in testdata/routes.txt", pattern)
		list = append(list, route{pattern, strings.Replace(strings.ToLower(m[2]), "norole", "none", 1), descriptions[pattern]})
		delete(descriptions, pattern)
	}
	require.Empty(t, descriptions, "testdata/routes.txt describes routes that do not exist")
	return list
}

type importSection struct {
	Title string
	Rows  []string // Markdown table rows
}

// describeImport returns the importer's catalog. The properties of an element follow that element.
func describeImport() (list []importSection) {
	text := strings.NewReplacer("<", "&lt;", "*", `\*`, `\`, `\\`, "_", `\_`)
	row := func(format string, e xmlimport.Entry) string {
		status := string(e.Status)
		if len(e.Harmless) > 0 {
			status += " unless `" + strings.Join(e.Harmless, "` or `") + "`"
		}
		parts := strings.Split(cmp.Or(e.Explanation, "See the element."), "`")
		for i := 0; i < len(parts); i += 2 { // the other parts are code
			parts[i] = text.Replace(parts[i])
		}
		return fmt.Sprintf("| "+format+" | %s | %s |", "`"+strings.Join(e.Names, "`, `")+"`", status, strings.Join(parts, "`"))
	}
	for _, s := range xmlimport.Catalog() {
		section := importSection{Title: s.Title}
		for _, bean := range s.Beans {
			section.Rows = append(section.Rows, row("**%s**", bean))
			for _, p := range bean.Properties {
				if p.Status != "" {
					section.Rows = append(section.Rows, row("%s", p))
				}
			}
		}
		list = append(list, section)
	}
	return list
}

// readSource returns the non-test Go source of a directory below the module root.
func readSource(t *testing.T, dir string) string {
	names, err := filepath.Glob(filepath.Join("../../..", dir, "[^.]*.go"))
	require.NoError(t, err)
	var source strings.Builder
	for _, name := range names {
		if !strings.HasSuffix(name, "_test.go") {
			text, err := os.ReadFile(name)
			require.NoError(t, err)
			fmt.Fprintf(&source, "%s\n", text)
		}
	}
	return source.String()
}

// builtinWords lists the first word of each entry that serves only the built-in lessons. The reference has them last.
var builtinWords = []string{
	"fill-queue", "drain-queue", "connect-idle", "poison-and-kill", "client", "rejected", "blocked",
	"$oldest", "$rejected", "$aside", "$problem", "$flags",
}

// describeLessonFiles returns the tables of the format of lesson files.
func describeLessonFiles() map[string]any {
	var actions []lessonfile.Word
	for _, v := range lessonfile.Actions() {
		target := map[fault.Scope]string{fault.ScopeProcess: " TARGET", fault.ScopeNode: " NODES"}[v.Scope]
		if target != "" && !v.TakesGroup() {
			target = " NODE"
		}
		if v.TargetOptional {
			target = " [" + target[1:] + "]"
		}
		actions = append(actions, lessonfile.Word{Name: v.Name + target, Meaning: strings.ToUpper(v.Help[:1]) + v.Help[1:]})
	}
	var placeholders, builtin []lessonfile.Word
	for _, w := range lessonfile.Placeholders {
		placeholders = append(placeholders, lessonfile.Word{Name: "$" + w.Name, Meaning: w.Meaning})
	}
	withoutBuiltin := func(table []lessonfile.Word) (rest []lessonfile.Word) {
		for _, w := range table {
			if slices.Contains(builtinWords, strings.Fields(w.Name)[0]) {
				builtin = append(builtin, w)
			} else {
				rest = append(rest, w)
			}
		}
		return rest
	}
	actions = withoutBuiltin(actions)
	forms := withoutBuiltin(lessonfile.Forms)
	counters := withoutBuiltin(lessonfile.Counters)
	placeholders = withoutBuiltin(placeholders)
	return map[string]any{
		"Builtin":      builtin,
		"Pictures":     lessonfile.Pictures,
		"FileKeys":     lessonfile.FileKeys,
		"ClusterKeys":  lessonfile.ClusterKeys,
		"StepKeys":     lessonfile.StepKeys,
		"ChoiceKeys":   lessonfile.ChoiceKeys,
		"Actions":      actions,
		"Forms":        forms,
		"States":       lessonfile.States,
		"Counters":     counters,
		"Kinds":        "`" + strings.Join(lessonfile.ProblemKinds(), "`, `") + "`.",
		"Placeholders": placeholders,
		"Size":         int64(lessonfile.SizeMax),
		"Expanded":     int64(lessonfile.ExpandedMax),
		"Hours":        lessonfile.DurationMax.Hours(),
	}
}
