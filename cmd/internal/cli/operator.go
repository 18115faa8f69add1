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
	authenticated bool
}

func (o *OperatorFlags) AddFlags(c *cobra.Command) {
	AddDiscoveryFlags(c, &o.Target)
	c.Flags().StringVar(&o.tokenFile, "token-file", "", "file with the bearer token of the nodes' control verbs")
	o.LoginFlags.AddFlags(c)
}

// Authenticate reads the token or the password, and configures o.Nodes to use it. Repeated calls
// have no effect.
func (o *OperatorFlags) Authenticate() (err error) {
	if o.authenticated {
		return nil
	}
	o.authenticated = true
	c := adminapi.Credentials{Login: o.Login}
	if c.Token, err = ReadSecret("token-file", o.tokenFile); err == nil && c.Token == "" {
		c.Password, err = o.Passcode()
	}
	if err != nil {
		return err
	}
	return o.SetCredentials(c)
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
	withheld := d.withheld()
	if !ok {
		return nil, Exit(ExitUnreachable, cmp.Or(withheld, errors.New("no node leads: see baton status")))
	}
	if withheld != nil {
		fmt.Fprintln(os.Stderr, "baton:", withheld)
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
