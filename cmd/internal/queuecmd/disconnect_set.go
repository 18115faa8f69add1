package queuecmd

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// parseConnectionFilter parses the values of --user and --host. An empty value stands for an absent flag.
func parseConnectionFilter(user, host string) (sets.ConnectionFilter, error) {
	filter := sets.ConnectionFilter{User: escape.ParseName(user)}
	if host == "" {
		return filter, nil
	}
	address, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(host, "["), "]"))
	if err != nil {
		return filter, cli.UsageError("--host is %q: specify one IP address from baton client list, without the port", host)
	}
	filter.Host = address.Unmap()
	return filter, nil
}

// A connectionRef is the JSON form of a connection in the output of "client disconnect".
type connectionRef struct {
	ID       uint64 `json:"id"`
	ClientID string `json:"client_id"`
	Remote   string `json:"remote"`
}

func connectionRefs(list []adminapi.Connection) []connectionRef {
	refs := make([]connectionRef, len(list))
	for i, c := range list {
		refs[i] = connectionRef{c.ID, escape.Argument(c.ClientID), c.Remote}
	}
	return refs
}

// listConnections returns one indented line for each connection, each after a line break.
func listConnections(list []adminapi.Connection) string {
	var text strings.Builder
	for _, c := range list {
		text.WriteString("\n  " + describeConnection(c))
	}
	return text.String()
}

// describeDisconnect returns the effect of closing connections. Its text names the first ones.
func describeDisconnect(filter sets.ConnectionFilter, list []adminapi.Connection) cli.Effect {
	const shownMax = 10
	unacked := sets.CountUnacked(list)
	effect := cli.Effectf("This closes %s%s and redelivers %s:%s", textfmt.Count(len(list), "connection"), filter.Describe(),
		textfmt.Count(unacked, "unacknowledged message"), listConnections(list[:min(len(list), shownMax)]))
	if len(list) > shownMax {
		effect.Text += fmt.Sprintf("\n  and %d more", len(list)-shownMax)
	}
	effect.Details = connectionRefs(list)
	return effect.WithMessageCount(uint64(unacked))
}

// disconnectMatching closes the connections that match the filter before the confirmation, and blocks their clients for
// keepOut. It stops at the first failure, and then names the connections that may remain.
func disconnectMatching(cmd *cobra.Command, admin *adminapi.Client, filter sets.ConnectionFilter, keepOut time.Duration) error {
	list, err := filter.Find(cmd.Context(), admin)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return cli.NotFound("there is no connection%s (see: baton client list)", filter.Describe())
	}
	var all []adminapi.Connection
	if keepOut > 0 { // a block on a client ID can cover a connection that the filter does not match
		all, err = admin.Connections(cmd.Context(), "")
		if err != nil {
			return err
		}
	}
	effect := describeDisconnect(filter, list)
	effect.Text += blockNote(list, all, keepOut)
	proceed, err := cli.Confirm(cmd, func() (cli.Effect, error) { return effect, nil })
	if !proceed {
		return err
	}

	outcomes, err := sets.Disconnect(cmd.Context(), admin, list, keepOut, nil)
	closed, ended := outcomes.Items(sets.Done), outcomes.Items(sets.Gone)
	rest := outcomes.Items(sets.Failed, sets.InDoubt, sets.NotAttempted)
	if len(closed) == 0 && errors.Is(err, adminapi.ErrDenied) {
		return err
	}

	switch {
	case err != nil:
		err = fmt.Errorf("the disconnection of %s is unconfirmed: %w; "+
			"after a failover their clients can reconnect, so repeat the command", textfmt.Count(len(rest), "connection"), err)
	case keepOut > 0 && len(ended) > 0:
		err = fmt.Errorf("%s had already ended, so their clients may not be blocked; repeat the command if they reconnect",
			textfmt.Count(len(ended), "connection"))
	}
	return printDisconnected(cmd, closed, ended, rest, blockNote(closed, all, keepOut), err)
}

// printDisconnected prints the result of disconnectMatching. It returns the failure, with the exit code of a partial result.
func printDisconnected(cmd *cobra.Command, closed, ended, rest []adminapi.Connection, block string, failure error) error {
	result := map[string]any{"closed": connectionRefs(closed), "ended": connectionRefs(ended), "remaining": connectionRefs(rest)}
	text := textfmt.Count(len(closed), "connection") + " closed" + block
	if len(ended) > 0 {
		text += "\nAlready ended:" + listConnections(ended)
	}
	if len(rest) > 0 {
		text += "\nUnconfirmed:" + listConnections(rest)
	}
	if failure != nil {
		failure = cli.Exit(cli.ExitFailure, failure)
		result["error"], result["code"] = failure.Error(), cli.ErrorCode(cmd, failure)
	}
	return errors.Join(failure, cli.Printf(cmd, result, "%s\n", text))
}
