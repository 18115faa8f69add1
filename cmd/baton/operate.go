package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"baton/node/admin/adminapi"
	"baton/zkclient/group"
)

// operatorFlags find a cluster and prove the right to change it.
type operatorFlags struct {
	place
	tokenFile string
	identity
	proven bool // nodes proves who asks
}

func (o *operatorFlags) add(c *cobra.Command) {
	findFlags(c, &o.place)
	c.Flags().StringVar(&o.tokenFile, "token-file", "", "file with the bearer token of the nodes' control verbs")
	o.identity.add(c)
}

// prove has every node that is asked prove first that it has the token, which
// itself is never sent: the addresses are from ZooKeeper. Without a token it logs in.
func (o *operatorFlags) prove() error {
	if o.proven {
		return nil
	}
	o.proven = true
	token, err := readSecret("token-file", o.tokenFile)
	if err != nil {
		return err
	}
	if token != "" {
		o.nodes = adminapi.WithToken(o.nodes, token)
		return nil
	}
	passcode, err := o.passcode()
	certified := o.nodes != nil
	o.nodes = adminapi.WithLogin(o.nodes, certified, o.login, passcode)
	return err
}

// identity is who somebody is to a cluster with users, or to any broker.
type identity struct{ login, passcodeFile string }

func (i *identity) add(c *cobra.Command) {
	c.Flags().StringVar(&i.login, "login", "", "who you are, if the cluster has users (environment: BATON_LOGIN)")
	c.Flags().StringVar(&i.passcodeFile, "passcode-file", "", "file with the passcode of --login (environment: BATON_PASSCODE_FILE)")
}

// passcode is that of the login. Nodes take no login without one, whatever certificate comes with it.
func (i *identity) passcode() (string, error) {
	if i.login != "" && i.passcodeFile == "" {
		return "", usageError("--login %s lacks its passcode: give --passcode-file, or leave --login out if a certificate says who you are", i.login)
	}
	return readSecret("passcode-file", i.passcodeFile)
}

func transferCommand() *cobra.Command {
	var o operatorFlags
	var to string
	var wait time.Duration
	c := &cobra.Command{
		Use:   "transfer",
		Short: "Hand leadership to another node, without losing a message",
		Args:  cobra.NoArgs,
		RunE: o.onLeader(func(cmd *cobra.Command, admin *adminapi.Client, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), wait)
			defer cancel()
			if err := admin.Transfer(ctx, to); err != nil {
				return err
			}
			after, err := look(cmd.Context(), o.place)
			if err != nil {
				return err
			}
			return tellSuccessor(cmd.OutOrStdout(), after.Cluster, to)
		}),
	}
	o.add(c)
	c.Flags().StringVar(&to, "to", "", "node that shall lead, or the command fails; empty = the best follower")
	c.Flags().DurationVar(&wait, "timeout", 30*time.Second, "how long to wait for that node to be caught up")
	return c
}

// tellSuccessor says who leads after a transfer. That is an election, which another node
// than the one that was asked for can win.
func tellSuccessor(out io.Writer, c *group.ClusterData, to string) error {
	switch {
	case c == nil || c.Leader == "":
		return errors.New("leadership was handed over, but no node leads now: see baton status")
	case to != "" && c.Leader != to:
		return fmt.Errorf("%s was not elected, %s leads epoch %d: see baton status and the log of %[1]s", to, c.Leader, c.Epoch)
	}
	_, err := fmt.Fprintf(out, "%s leads epoch %d\n", c.Leader, c.Epoch)
	return err
}

func shutdownCommand() *cobra.Command {
	var o operatorFlags
	c := &cobra.Command{
		Use:   "shutdown NODE",
		Short: "Stop one node cleanly; a leader hands over first",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usageError("say which node to stop, as in: baton shutdown n2")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.prove(); err != nil {
				return err
			}
			snap, err := look(cmd.Context(), o.place)
			if err != nil {
				return err
			}
			err = nil
			for _, m := range snap.Members {
				if m.Data.Node != args[0] {
					continue
				}
				err = (&adminapi.Client{Address: m.Data.Admin, HTTP: o.nodes}).Shutdown(cmd.Context())
				if !errors.Is(err, adminapi.ErrNotProven) {
					return err
				}
			}
			if err != nil {
				return err
			}
			return exitError{exitUnreachable, fmt.Errorf("%s is not in the cluster at %s: see baton status", args[0], o.path)}
		},
	}
	o.add(c)
	return c
}
