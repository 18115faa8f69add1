package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"baton/node/admin/adminapi"
)

// OperatorFlags find a cluster and prove the right to change it.
type OperatorFlags struct {
	Target
	tokenFile string
	LoginFlags
	proven bool // nodes proves who asks
}

func (o *OperatorFlags) AddFlags(c *cobra.Command) {
	AddDiscoveryFlags(c, &o.Target)
	c.Flags().StringVar(&o.tokenFile, "token-file", "", "file with the bearer token of the nodes' control verbs")
	o.LoginFlags.AddFlags(c)
}

// Authenticate has every node that is asked prove first that it has the token, which
// itself is never sent: the addresses are from ZooKeeper. Without a token it logs in.
func (o *OperatorFlags) Authenticate() error {
	if o.proven {
		return nil
	}
	o.proven = true
	token, err := ReadSecret("token-file", o.tokenFile)
	if err != nil {
		return err
	}
	if token != "" {
		o.Nodes = adminapi.WithToken(o.Nodes, token)
		return nil
	}
	passcode, err := o.Passcode()
	certified := o.Nodes != nil
	o.Nodes = adminapi.WithLogin(o.Nodes, certified, o.Login, passcode)
	return err
}

// LoginFlags is who somebody is to a cluster with users, or to any broker.
type LoginFlags struct{ Login, PasscodeFile string }

func (i *LoginFlags) AddFlags(c *cobra.Command) {
	c.Flags().StringVar(&i.Login, "login", "", "who you are, if the cluster has users (environment: BATON_LOGIN)")
	c.Flags().StringVar(&i.PasscodeFile, "passcode-file", "", "file with the passcode of --login (environment: BATON_PASSCODE_FILE)")
}

// Passcode is that of the login. Nodes take no login without one, whatever certificate comes with it.
func (i *LoginFlags) Passcode() (string, error) {
	if i.Login != "" && i.PasscodeFile == "" {
		return "", UsageError("--login %s lacks its passcode: give --passcode-file, or leave --login out if a certificate says who you are", i.Login)
	}
	return ReadSecret("passcode-file", i.PasscodeFile)
}

// Leader finds the node that leads.
func (o *OperatorFlags) Leader(ctx context.Context) (*adminapi.Client, error) {
	if err := o.Authenticate(); err != nil {
		return nil, err
	}
	d, err := Discover(ctx, o.Target)
	if err != nil {
		return nil, err
	}
	l, ok := d.Leader()
	unproven := d.unproven()
	if !ok {
		return nil, Exit(ExitUnreachable, cmp.Or(unproven, errors.New("no node leads: see baton status")))
	}
	if unproven != nil {
		fmt.Fprintln(os.Stderr, "baton:", unproven)
	}
	return &adminapi.Client{Address: l.Member.Data.Admin, HTTP: o.Nodes}, nil
}

// OnLeader is what a command does with the node that leads.
func (o *OperatorFlags) OnLeader(do func(cmd *cobra.Command, admin *adminapi.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		admin, err := o.Leader(cmd.Context())
		if err != nil {
			return err
		}
		return do(cmd, admin, args)
	}
}
