package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"baton/node/adminapi"
)

// OperatorFlags holds the discovery and authentication flags of commands that use the admin API.
type OperatorFlags struct {
	Target
	tokenFile string
	LoginFlags
	Timeout       time.Duration // default of --timeout; 0 means DefaultTimeout
	authenticated bool
	discovered    bool // Discover has succeeded at least once
}

// AddFlags adds the global flags of a command that uses the admin API. Call it after c.RunE is set.
func (o *OperatorFlags) AddFlags(c *cobra.Command) {
	AddDiscoveryFlags(c, &o.Target)
	AddTokenFlag(c, &o.tokenFile)
	o.LoginFlags.AddFlags(c)
	AddTimeoutFlag(c, cmp.Or(o.Timeout, DefaultTimeout), func(ctx context.Context) string {
		if !o.discovered { // skip the diagnosis if discovery itself has failed
			return ""
		}
		return o.DescribeOutage(ctx)
	})
	AddOutputFlag(c)
}

// AddTokenFlag adds --token-file for the admin API.
func AddTokenFlag(c *cobra.Command, file *string) {
	c.Flags().StringVar(file, "token-file", "", "`file` containing the admin API token")
}

// Authenticate reads the token or the password, and configures o.Nodes to use it. Repeated calls
// have no effect.
func (o *OperatorFlags) Authenticate() (err error) {
	if o.authenticated {
		return nil
	}
	o.authenticated = true
	c := adminapi.Credentials{Login: o.Login}
	c.Token, err = ReadSecret("token-file", o.tokenFile)
	if err == nil && c.Token == "" {
		c.Password, err = o.Passcode()
	}
	if err != nil {
		return err
	}
	if err := o.CheckIdentity(); err != nil && c == (adminapi.Credentials{}) {
		return err
	}
	if err := o.SetCredentials(c); err != nil {
		return err
	}
	o.Nodes.Transport = livenessTransport{o.Nodes.Transport, DefaultTimeout}
	return nil
}

// LoginFlags holds the user name and the password file for authentication.
type LoginFlags struct{ Login, PasscodeFile string }

// AddFlags adds --login and --passcode-file.
func (i *LoginFlags) AddFlags(c *cobra.Command) {
	c.Flags().StringVar(&i.Login, "login", "", "`user` name, if the cluster requires authentication")
	c.Flags().StringVar(&i.PasscodeFile, "passcode-file", "",
		"`file` containing the password of --login; /dev/stdin reads it from a pipe")
}

// Passcode reads the password from --passcode-file. A login without a password file is a usage
// error, because nodes reject it even with a client certificate.
func (i *LoginFlags) Passcode() (string, error) {
	if i.Login != "" && i.PasscodeFile == "" {
		return "", UsageError("--login %s needs a password: add --passcode-file, or omit --login to authenticate with a certificate",
			i.Login)
	}
	return ReadSecret("passcode-file", i.PasscodeFile)
}

// Discover authenticates and requests the status of all nodes.
func (o *OperatorFlags) Discover(ctx context.Context) (Cluster, error) {
	if err := o.Authenticate(); err != nil {
		return Cluster{}, err
	}
	d, err := Discover(ctx, o.Target)
	o.discovered = o.discovered || err == nil
	return d, err
}

// Leader returns a client for the current leader.
func (o *OperatorFlags) Leader(ctx context.Context) (*adminapi.Client, error) {
	d, err := o.Discover(ctx)
	if err != nil {
		return nil, err
	}
	return o.LeaderOf(d)
}

// LeaderOf returns a client for the cluster's leader. Without a leader, the error has the code
// [ExitUnreachable].
func (o *OperatorFlags) LeaderOf(d Cluster) (*adminapi.Client, error) {
	l, ok := d.Leader()
	withheld := d.withheldCredentialsError()
	if !ok {
		outage := DiagnosedError{fmt.Errorf("%s: see baton status", d.Outage())}
		return nil, Exit(ExitUnreachable, cmp.Or[error](withheld, outage))
	}
	if withheld != nil {
		fmt.Fprintln(os.Stderr, "baton:", withheld)
	}
	return &adminapi.Client{Address: l.Member.Data.Admin, HTTP: o.Nodes}, nil
}

// NodeOf returns a client for one node. It fails with [UnknownNode], or with the code
// [ExitUnreachable] if the node does not respond.
func (o *OperatorFlags) NodeOf(d Cluster, id string) (*adminapi.Client, error) {
	if err := d.CheckNodes(id); err != nil {
		return nil, err
	}
	n, listed := d.Node(id)
	switch {
	case !listed && len(o.Endpoints) > 0:
		return nil, Exit(ExitUnreachable, fmt.Errorf("%s does not respond at any address in --endpoints", id))
	case !listed:
		return nil, Exit(ExitUnreachable, fmt.Errorf("%s %s: see baton status", id, MemberDown))
	case n.Err != nil:
		return nil, Exit(ExitUnreachable, fmt.Errorf("%s is unreachable: %w", id, n.Err))
	}
	return &adminapi.Client{Address: n.Member.Data.Admin, HTTP: o.Nodes}, nil
}

// DescribeOutage returns the current [Cluster.Outage], or "" if discovery fails or takes over a second.
func (o *OperatorFlags) DescribeOutage(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	d, err := o.Discover(ctx)
	if err != nil {
		return ""
	}
	return d.Outage()
}

// LeaderFunc runs a command with an admin client for the leader.
type LeaderFunc func(cmd *cobra.Command, admin *adminapi.Client, args []string) error

// OnLeader returns a RunE function that finds the leader and passes its admin client to the
// callback.
func (o *OperatorFlags) OnLeader(do LeaderFunc) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		admin, err := o.Leader(cmd.Context())
		if err != nil {
			return err
		}
		return do(cmd, admin, args)
	}
}
