package setupcmd

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"

	"github.com/charmbracelet/x/term"
	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/auth"
	places "baton/node/broker/destination"
)

const userLong = `Changes the file of users that baton node --users reads: who may connect, what each may send to and receive from,
and what each may do as an operator. Only what is listed is allowed. A destination is a queue or a topic, or a pattern
as /queue/orders.> of them. The right to receive from /queue/Consumer.X.> reads every virtual topic.

Give all nodes the same file. They read it again within 10 s, and at SIGHUP: a login that is gone, or has lost a right, is
disconnected. In a folder that baton init has made, the copies in the nodes' folders are replaced as well.`

func UserCommand() *cobra.Command {
	file := ""
	c := &cobra.Command{
		Use: "user", Short: "Say who may connect, and what each may do", Long: userLong,
		Example: "  baton user add billing --send '/queue/invoices.>' --receive /queue/orders.billing\n  baton user add ann --role operate --own-passcode\n  baton user list",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	c.PersistentFlags().StringVar(&file, "users", "users.yaml", "the file of users; add makes it")
	c.AddCommand(userAdd(&file), userList(&file), userRemove(&file), userPasscode(&file))
	return c
}

func userAdd(file *string) *cobra.Command {
	e := auth.Entry{}
	own := false
	c := &cobra.Command{
		Use: "add NAME", Short: "Add a user, and print the passcode once", Args: oneUser,
		RunE: func(cmd *cobra.Command, args []string) error {
			if e.Name = args[0]; auth.CheckName(e.Name) != nil {
				return cli.UsageError("%w", auth.CheckName(e.Name))
			}
			if other := usersOfInit(*file); other != "" && !cmd.Flags().Changed("users") {
				return cli.UsageError("there is no %s here, and a new one would lack the cluster's users: say --users %s, or --users %[1]s to begin another", *file, other)
			}
			if e.Role != "" {
				if _, err := auth.ParseRole(e.Role); err != nil {
					return cli.UsageError("--role: %w", err)
				}
			}
			for flag, list := range map[string][]string{"send": e.Send, "receive": e.Receive} {
				for i, d := range list {
					parsed, err := places.Append(nil, d)
					if err != nil {
						return cli.UsageError("--%s %s: %w", flag, d, err)
					}
					list[i] = parsed[0].String() // a bare name is that of a queue
				}
			}
			return changeUsers(cmd, *file, own, func(text []byte, kept string) ([]byte, error) {
				e.Passcode = kept
				return auth.Add(text, e)
			})
		},
	}
	c.Flags().StringSliceVar(&e.Send, "send", nil, "queues and topics that the user may send to")
	c.Flags().StringSliceVar(&e.Receive, "receive", nil, "queues and topics that the user may receive from")
	c.Flags().StringVar(&e.Role, "role", "", "what the user may do as an operator: view (no messages), operate, or admin")
	ownFlag(c, &own)
	return c
}

// usersOfInit is the file of users that baton init has made below this folder, "" if
// there is none or file is there.
func usersOfInit(file string) string {
	made, _ := filepath.Glob(filepath.Join("*", operatorName, cli.SettingsName))
	if _, err := os.Stat(file); err == nil || len(made) == 0 {
		return ""
	}
	return filepath.Join(made[0], "..", "..", usersName)
}

func ownFlag(c *cobra.Command, own *bool) {
	c.Flags().BoolVar(own, "own-passcode", false, fmt.Sprintf("ask for a passcode of at least %d characters, or read it from standard input, in place of making one", auth.MinPasswordLength))
}

func oneUser(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return cli.UsageError("name the user, as in: %s billing", cmd.CommandPath())
	}
	return nil
}

func userRemove(file *string) *cobra.Command {
	return &cobra.Command{
		Use: "remove NAME", Short: "Remove a user, whose connections end within 10 s", Args: oneUser,
		RunE: func(_ *cobra.Command, args []string) error {
			return rewrite(*file, func(text []byte) ([]byte, error) { return auth.Remove(text, args[0]) })
		},
	}
}

func userPasscode(file *string) *cobra.Command {
	own := false
	c := &cobra.Command{
		Use: "passcode NAME", Short: "Give a user another passcode, and print it once", Args: oneUser,
		RunE: func(cmd *cobra.Command, args []string) error {
			return changeUsers(cmd, *file, own, func(text []byte, kept string) ([]byte, error) { return auth.SetPasscode(text, args[0], kept) })
		},
	}
	ownFlag(c, &own)
	return c
}

func userList(file *string) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the users and their rights", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			users, err := auth.Load(*file)
			if err != nil {
				return err
			}
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
			fmt.Fprintln(w, "USER\tROLE\tMAY SEND TO\tMAY RECEIVE FROM")
			for _, u := range users.List {
				fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", u.Name, u.Role, listed(u.Send), listed(u.Receive))
			}
			return w.Flush()
		},
	}
}

func listed(list []places.Destination) string {
	if len(list) == 0 {
		return "-"
	}
	parts := make([]string, len(list))
	for i, d := range list {
		parts[i] = d.String()
	}
	return strings.Join(parts, " ")
}

// changeUsers changes a file with a passcode that is made, and printed once, or read.
func changeUsers(cmd *cobra.Command, file string, own bool, change func(text []byte, kept string) ([]byte, error)) error {
	passcode, kept := auth.NewPasscode()
	if own {
		chosen, err := askPasscode(cmd)
		if err != nil {
			return err
		}
		if kept, err = auth.HashPassword(chosen); err != nil {
			return cli.UsageError("%w", err)
		}
	}
	if err := rewrite(file, func(text []byte) ([]byte, error) { return change(text, kept) }); err != nil {
		return err
	}
	if !own {
		fmt.Fprintln(cmd.OutOrStdout(), passcode)
		fmt.Fprintln(cmd.ErrOrStderr(), "this is the passcode: it is kept nowhere, and shown only now")
	}
	return nil
}

// askPasscode reads a passcode: twice from a person, whose typing is not shown, or one line.
func askPasscode(cmd *cobra.Command) (string, error) {
	if !cli.IsTerminal(cmd.InOrStdin()) {
		line, err := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return "", fmt.Errorf("read the passcode: %w", err)
		}
		return strings.TrimRight(line, "\r\n"), nil
	}
	var typed [2]string
	for i, prompt := range []string{"passcode: ", "again: "} {
		fmt.Fprint(cmd.ErrOrStderr(), prompt)
		b, err := term.ReadPassword(os.Stdin.Fd())
		fmt.Fprintln(cmd.ErrOrStderr())
		if err != nil {
			return "", fmt.Errorf("read the passcode: %w", err)
		}
		typed[i] = string(b)
	}
	if typed[0] != typed[1] {
		return "", cli.UsageError("the two passcodes differ: nothing was changed")
	}
	return typed[0], nil
}
