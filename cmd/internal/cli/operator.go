package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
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
// Only the first call can return an error. Authenticate also installs a livenessTransport.
func (o *OperatorFlags) Authenticate() (err error) {
	if o.authenticated {
		return nil
	}
	o.authenticated = true
	credentials := adminapi.Credentials{Login: o.Login}
	credentials.Token, err = ReadSecret("token-file", o.tokenFile)
	if err != nil {
		return err
	}
	if credentials.Token == "" {
		credentials.Password, err = o.Passcode()
		if err != nil {
			return err
		}
	}

	certificateOnly := credentials == adminapi.Credentials{}
	identityErr := o.CheckIdentity()
	if identityErr != nil && certificateOnly {
		return identityErr
	}
	if err := o.SetCredentials(credentials); err != nil {
		return err
	}
	o.Nodes.Transport = livenessTransport{base: o.Nodes.Transport, limit: DefaultTimeout}
	return nil
}

// LoginFlags holds the user name and the password file for authentication.
type LoginFlags struct{ Login, PasscodeFile string }

// AddFlags adds --login and --passcode-file.
func (l *LoginFlags) AddFlags(c *cobra.Command) {
	c.Flags().StringVar(&l.Login, "login", "", "`user` name, if the cluster requires authentication")
	c.Flags().StringVar(&l.PasscodeFile, "passcode-file", "",
		"`file` containing the password of --login; /dev/stdin reads it from a pipe")
}

// CheckLogin returns a usage error if login has the form user:password, because brokers log user names.
// prefix is the text before "login" in the name of the flag, such as "to-". The error does not quote login.
func CheckLogin(prefix, login string) error {
	if strings.Contains(login, ":") {
		return UsageError("--%slogin contains a colon: pass only the user name, and put the password in --%[1]spasscode-file", prefix)
	}
	return nil
}

// Passcode reads the password from --passcode-file. A login without a password file is a usage
// error, because nodes reject it even with a client certificate.
func (l *LoginFlags) Passcode() (string, error) {
	err := CheckLogin("", l.Login)
	if err != nil {
		return "", err
	}
	if l.Login != "" && l.PasscodeFile == "" {
		return "", UsageError("--login needs a password: add --passcode-file, or omit --login to authenticate with a certificate")
	}
	return ReadSecret("passcode-file", l.PasscodeFile)
}

// Discover authenticates and requests the status of all nodes.
func (o *OperatorFlags) Discover(ctx context.Context) (Cluster, error) {
	if err := o.Authenticate(); err != nil {
		return Cluster{}, err
	}
	cluster, err := Discover(ctx, o.Target)
	if err == nil {
		o.discovered = true
	}
	return cluster, err
}

// Leader returns a client for the current leader.
func (o *OperatorFlags) Leader(ctx context.Context) (*adminapi.Client, error) {
	cluster, err := o.Discover(ctx)
	if err != nil {
		return nil, err
	}
	return o.LeaderOf(cluster)
}

// LeaderOf returns a client for the cluster's leader. Without a leader, the error has the code
// [ExitUnreachable]. If there is a leader but credentials were withheld from a node, LeaderOf prints a
// warning.
func (o *OperatorFlags) LeaderOf(cluster Cluster) (*adminapi.Client, error) {
	leader, hasLeader := cluster.Leader()
	withheldErr := cluster.withheldCredentialsError()
	if !hasLeader {
		if withheldErr != nil {
			return nil, Exit(ExitUnreachable, withheldErr)
		}
		outage := DiagnosedError{fmt.Errorf("%s: see baton status", cluster.Outage())}
		return nil, Exit(ExitUnreachable, adminapi.WithCode(adminapi.CodeNoLeader, outage))
	}
	if withheldErr != nil {
		fmt.Fprintln(os.Stderr, "baton:", withheldErr)
	}
	return &adminapi.Client{Address: leader.Member.Data.Admin, HTTP: o.Nodes, ClockOffset: leader.ClockOffset}, nil
}

// NodeOf returns a client for one node. It fails with [UnknownNode], or with the code
// [ExitUnreachable] if the node does not respond.
func (o *OperatorFlags) NodeOf(cluster Cluster, id string) (*adminapi.Client, error) {
	if err := cluster.CheckNodes(id); err != nil {
		return nil, err
	}
	n, listed := cluster.Node(id)
	switch {
	case !listed && len(o.Endpoints) > 0:
		return nil, Exit(ExitUnreachable, fmt.Errorf("%s does not respond at any address in --endpoints", id))
	case !listed:
		return nil, Exit(ExitUnreachable, fmt.Errorf("%s %s: see baton status", id, MemberDown))
	case n.Startup() != nil, errors.Is(n.Err, adminapi.ErrIncompatible):
		return nil, Exit(ExitUnreachable, n.Err)
	case n.Err != nil:
		return nil, Exit(ExitUnreachable, fmt.Errorf("%s is unreachable: %w", id, n.Err))
	}
	return &adminapi.Client{Address: n.Member.Data.Admin, HTTP: o.Nodes, ClockOffset: n.ClockOffset}, nil
}

// DescribeOutage returns the current [Cluster.Outage], or "" if discovery fails or takes over a second.
func (o *OperatorFlags) DescribeOutage(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	cluster, err := o.Discover(ctx)
	if err != nil {
		return ""
	}
	return cluster.Outage()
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
