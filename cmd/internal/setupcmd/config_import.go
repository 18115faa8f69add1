package setupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"
	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/cmd/internal/xmlimport"
	"baton/node/pkg/atomicfile"
	"baton/node/pkg/escape"
)

// configImport holds the flags of baton config import.
type configImport struct {
	options          xmlimport.Options
	definitions      []string // values of --set
	out              string
	force            bool
	allowUnsupported bool
}

// importResult is the JSON output of baton config import. The numbers count the items of each status.
type importResult struct {
	Unsupported int                 `json:"unsupported"`
	Warnings    []xmlimport.Warning `json:"warnings"`
	Items       []xmlimport.Item    `json:"items"`
	Converted   int                 `json:"converted"`
	NotNeeded   int                 `json:"not_needed"`
	Directory   string              `json:"directory"`
	Files       []string            `json:"files"`
}

// ConfigImportCommand returns the command "config import".
func ConfigImportCommand() *cobra.Command {
	var p configImport
	c := &cobra.Command{
		Use:   "import FILE",
		Short: "Convert ActiveMQ's activemq.xml to a Baton configuration",
		Long: `Convert the activemq.xml of ActiveMQ Classic. The command writes baton.yaml,
users.yaml and report.txt to the --out directory. baton cluster init --from
creates a cluster from that directory.

The report lists the unsupported settings and the warnings, and then the
settings that were converted or are not needed. If a setting is unsupported, the
command writes the files and exits with code 1, unless --allow-unsupported is
set. A warning does not change the exit code.

Placeholders such as ${name} are resolved from --set, --properties, the
properties files that FILE names, and the environment. If FILE is malformed, or a
setting that Baton needs has a placeholder without a value, the command writes
nothing and exits with code 64.

baton help activemq-import describes how each setting is converted.`,
		Example: "  baton config import /opt/activemq/conf/activemq.xml\n" +
			"  baton config import activemq.xml --out imported --set zk.hosts=zk1:2181",
		RunE: func(cmd *cobra.Command, args []string) error {
			p.options.Path = args[0]
			return p.run(cmd)
		},
	}
	f := c.Flags()
	f.StringVar(&p.out, "out", "imported", "output `directory`")
	f.BoolVar(&p.force, "force", false, "replace the files of an earlier import")
	f.BoolVar(&p.allowUnsupported, "allow-unsupported", false, "exit with code 0 even if settings are unsupported")
	f.StringArrayVar(&p.definitions, "set", nil, "define a placeholder as `name=value`; repeatable")
	f.StringArrayVar(&p.options.PropertyFiles, "properties", nil,
		"Java properties `file` that defines placeholders; repeatable")
	f.StringVar(&p.options.LoginConfig, "login-config", "", "JAAS login `file`; the default is login.config next to FILE")
	f.StringVar(&p.options.Broker, "broker", "", "`name` of the broker to import, if FILE defines several")
	return cli.AddOutputFlag(c)
}

// run converts the ActiveMQ configuration, writes the files and prints a summary. Unless
// --allow-unsupported is set, it then fails if any setting is unsupported.
func (p *configImport) run(cmd *cobra.Command) error {
	p.options.ReadFile = p.readInput
	p.options.LookupEnv = os.LookupEnv
	p.options.TimeZone = machineTimeZone()
	properties, err := parseDefinitions(p.definitions)
	if err != nil {
		return err
	}
	p.options.Properties = properties

	result, err := xmlimport.Import(p.options)
	if err != nil {
		return cli.UsageError("%w\nnothing was written", err)
	}
	paths, err := p.writeFiles(result.Files)
	if err != nil {
		return err
	}

	report := result.Report
	unsupported := report.Count(xmlimport.Unsupported)
	summary := importResult{
		Unsupported: unsupported,
		Warnings:    report.Warnings,
		Items:       report.Items,
		Converted:   report.Count(xmlimport.Converted),
		NotNeeded:   report.Count(xmlimport.NotNeeded),
		Directory:   p.out,
		Files:       paths,
	}
	err = cli.Print(cmd, summary, func(w io.Writer) error { return p.printSummary(w, result, paths) })
	if err != nil {
		return err
	}
	if unsupported > 0 && !p.allowUnsupported {
		return errors.New("some settings are unsupported, and the written configuration omits them; --allow-unsupported accepts this")
	}
	return nil
}

// parseDefinitions parses the values of --set, which have the form name=value.
func parseDefinitions(definitions []string) (map[string]string, error) {
	values := map[string]string{}
	for _, definition := range definitions {
		name, value, ok := strings.Cut(definition, "=")
		if !ok || name == "" {
			return nil, cli.UsageError("--set needs a name and a value, as in --set zk.hosts=zk1:2181")
		}
		values[name] = value
	}
	return values, nil
}

// readInput reads a file of at most [xmlimport.FileSizeMax] bytes. Only the command line may name a
// pipe or a device, because reading one can block forever.
func (p *configImport) readInput(path string) ([]byte, error) {
	options := &p.options
	isArgument := path == options.Path || path == options.LoginConfig || slices.Contains(options.PropertyFiles, path)
	info, err := os.Stat(path)
	isSpecial := err == nil && !info.Mode().IsRegular()
	if isSpecial && !isArgument {
		return nil, errors.New("not a regular file")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, xmlimport.FileSizeMax+1))
	if len(data) > xmlimport.FileSizeMax {
		return nil, fmt.Errorf("the file is larger than %d MiB", xmlimport.FileSizeMax>>20)
	}
	return data, err
}

// writeFiles writes the output and returns its paths. A new directory appears atomically. In an
// existing directory, each file is replaced atomically.
// Without --force, it writes nothing if one of the files exists.
func (p *configImport) writeFiles(files []xmlimport.File) (paths []string, err error) {
	for _, f := range files {
		path := filepath.Join(p.out, f.Name)
		_, err := os.Lstat(path)
		exists := err == nil
		if exists && !p.force {
			return nil, cli.UsageError(
				"%s already exists, and nothing was written: choose another directory with --out, or replace the files with --force",
				path)
		}
		paths = append(paths, path)
	}

	out := filepath.Clean(p.out)
	_, statErr := os.Stat(out)
	if errors.Is(statErr, os.ErrNotExist) {
		err = p.createOutputDir(files)
	} else {
		err = writeImportedFiles(out, files)
	}
	if err != nil {
		return nil, err
	}
	return paths, nil
}

// createOutputDir writes the files to a temporary directory, and then renames that directory to p.out.
func (p *configImport) createOutputDir(files []xmlimport.File) error {
	out := filepath.Clean(p.out)
	if err := atomicfile.MkdirAll(filepath.Dir(out)); err != nil {
		return fmt.Errorf("cannot create %s: %w", p.out, err)
	}
	tempDir, err := os.MkdirTemp(filepath.Dir(out), ".import-")
	if err != nil {
		return fmt.Errorf("cannot create %s: %w", p.out, err)
	}
	defer os.RemoveAll(tempDir) // does nothing after a successful rename

	if err := writeImportedFiles(tempDir, files); err != nil {
		return err
	}
	if err := atomicfile.Rename(tempDir, out); err != nil {
		return fmt.Errorf("cannot create %s: %w", p.out, err)
	}
	return nil
}

// writeImportedFiles writes the files to dir. It stops at the first error.
func writeImportedFiles(dir string, files []xmlimport.File) error {
	for _, f := range files {
		if err := writePrivateFile(dir, f.Name, f.Content); err != nil {
			return err
		}
	}
	return nil
}

// printSummary prints the unsupported items, the warnings and the next step.
func (p *configImport) printSummary(w io.Writer, result *xmlimport.Result, paths []string) error {
	report := result.Report
	fmt.Fprintf(w, "Imported %s with %s.\n", p.options.Path, report.Summary())

	isUnsupported := func(item xmlimport.Item) bool { return item.Status == xmlimport.Unsupported }
	if slices.ContainsFunc(report.Items, isUnsupported) {
		fmt.Fprint(w, "\nUnsupported:\n")
	}
	for _, item := range report.Items {
		if isUnsupported(item) {
			fmt.Fprintf(w, "  %s: %s\n%s\n", p.position(item.File, item.Line), item.Label(), indentParagraph(item.Explanation))
		}
	}

	if len(report.Warnings) > 0 {
		fmt.Fprint(w, "\nWarnings:\n")
	}
	for _, warning := range report.Warnings {
		fmt.Fprintf(w, "  %s: %s\n%s\n", p.position(warning.File, warning.Line), warning.Setting, indentParagraph(warning.Text))
	}

	_, err := fmt.Fprintf(w, "\nWrote:\n  %s\n\n%s\n\nRead the report, and then create the cluster:\n  %s\n",
		strings.Join(paths, "\n  "), xmlimport.OtherDifferences, p.nextCommand(result))
	return err
}

// nextCommand returns the command that creates a cluster from the output.
func (p *configImport) nextCommand(result *xmlimport.Result) string {
	var nodes []string
	const defaultReplicas = 3
	for i := range cmp.Or(result.Replicas, defaultReplicas) {
		nodes = append(nodes, fmt.Sprintf("n%d=HOST%[1]d", i+1))
	}
	command := fmt.Sprintf("baton cluster init prod --from %s --nodes %s", escape.ShellQuote(p.out), strings.Join(nodes, ","))
	if !result.HasZooKeeper {
		command += " --zk ZK1,ZK2,ZK3"
	}
	return command
}

// position formats a line number. It includes the file name for files that activemq.xml imports.
func (p *configImport) position(file string, line int) string {
	if file == p.options.Path {
		return fmt.Sprintf("line %d", line)
	}
	return fmt.Sprintf("%s, line %d", file, line)
}

// indentParagraph wraps text to 80 columns, including an indent of four spaces.
func indentParagraph(text string) string {
	return "    " + strings.ReplaceAll(ansi.Wordwrap(text, 76, ""), "\n", "\n    ")
}
