package setupcmd

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/pkg/strictyaml"
	"baton/node/pkg/textfile"
)

const contextHelp = `A context holds the addresses and credentials of one cluster. baton cluster init
creates one. To use it on another machine, copy the operator directory to
~/.config/baton/NAME.`

// ContextCommands returns the subcommands of "context".
func ContextCommands() []*cobra.Command {
	return []*cobra.Command{contextListCommand(), contextUseCommand()}
}

// contextInfo is one row of baton context list.
type contextInfo struct {
	Name    string `json:"name"`
	Current bool   `json:"current"`
	ZK      string `json:"zk"`
	ZKPath  string `json:"zk_path"`
	Error   string `json:"error,omitempty"` // set if the context's file cannot be read
}

func contextListCommand() *cobra.Command {
	return cli.AddOutputFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the contexts",
		Long:    "List the contexts. A * marks the current one.\n\n" + contextHelp,
		Example: "  baton context list",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var list []contextInfo
			for _, name := range cli.KnownClusters() {
				info := contextInfo{Name: name, Current: name == cli.CurrentContext()}
				if err := info.load(); err != nil {
					info.Error = err.Error()
				}
				list = append(list, info)
			}
			return cli.PrintTable(cmd, list, "CURRENT\tNAME\tZOOKEEPER\tPATH", contextRow)
		},
	})
}

// load reads the ZooKeeper settings from the context's file.
func (c *contextInfo) load() error {
	dir, err := cli.ClustersDir()
	if err != nil {
		return err
	}
	text, err := textfile.ReadRaw(filepath.Join(dir, c.Name, cli.SettingsName))
	if err != nil {
		return err
	}
	settings, err := strictyaml.Settings(text)
	if err != nil {
		return err
	}
	for _, s := range settings {
		switch s.Key {
		case "zk":
			c.ZK, err = s.Text()
		case "zk-path":
			c.ZKPath, err = s.Text()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func contextRow(c contextInfo) string {
	mark := ""
	if c.Current {
		mark = "*"
	}
	return fmt.Sprintf("%s\t%s\t%s\t%s", mark, c.Name, cmp.Or(c.Error, c.ZK), c.ZKPath)
}

func contextUseCommand() *cobra.Command {
	var none bool
	c := &cobra.Command{
		Use:   "use [NAME]",
		Short: "Set the current context",
		Long: `Set the context that commands use by default, even while a demo is running.
--cluster, --zk, --endpoints and their environment variables override it.

` + contextHelp,
		Example: "  baton context use prod\n  baton context use --none",
		RunE: func(cmd *cobra.Command, args []string) error {
			name := ""
			text := "the current context is cleared"
			known := cli.KnownClusters()
			hasName := len(args) == 1
			if none == hasName { // both or neither
				return cli.UsageError("specify either a NAME from baton context list, or --none")
			}
			if !none {
				name = args[0]
				text = fmt.Sprintf("the current context is %q", args[0])
				if !slices.Contains(known, name) {
					return cli.UsageError("context %q does not exist (see: baton context list)", name)
				}
			}
			if err := cli.SetCurrentContext(name); err != nil {
				return err
			}
			return cli.Printf(cmd, map[string]string{"current": name}, "%s\n", text)
		},
	}
	c.Flags().BoolVar(&none, "none", false, "clear the current context")
	return cli.AddOutputFlag(c)
}
