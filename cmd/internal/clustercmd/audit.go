package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
)

// AuditListCommand returns the command "audit list".
func AuditListCommand() *cobra.Command {
	var o cli.OperatorFlags
	var match string
	var since time.Duration
	c := &cobra.Command{
		Use:   "list",
		Short: "List administrative changes from the audit log",
		Long: `List the changes that operators and clients have made, oldest first: purges,
moves, deletions, leadership transfers and durable subscriptions. Each node
returns the newest 1,000 entries of operators and the newest 1,000 of clients.
It keeps more in audit.jsonl and audit-clients.jsonl in its data directory.
Denied requests appear in the node's logs.`,
		Example: "  baton audit list --since 24h\n" +
			"  baton audit list --match purge -o json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if since < 0 {
				return cli.UsageError("--since cannot be negative")
			}
			if err := o.Authenticate(); err != nil {
				return err
			}
			list, err := fetchAuditEntries(cmd.Context(), o.Target, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			list = slices.DeleteFunc(list, func(c adminapi.AuditEntry) bool {
				text := strings.Join([]string{c.Node, c.User, c.Remote, c.Verb, c.What, c.Outcome}, " ")
				matches := strings.Contains(strings.ToLower(text), strings.ToLower(match))
				tooOld := since > 0 && time.Since(c.At) > since
				return tooOld || !matches
			})
			return cli.PrintTable(cmd, list, "TIME\tNODE\tUSER\tADDRESS\tACTION\tDETAILS\tMESSAGES\tOUTCOME", auditRow)
		},
	}
	o.AddFlags(c)
	c.Flags().StringVar(&match, "match", "", "list only entries that contain this `text`, ignoring case")
	c.Flags().DurationVar(&since, "since", 0, "list only entries newer than this; 0 means all")
	return c
}

// fetchAuditEntries returns the audit entries of all nodes, oldest first. It writes a warning for
// each unreachable node, and fails only if no node responds.
func fetchAuditEntries(ctx context.Context, at cli.Target, warn io.Writer) ([]adminapi.AuditEntry, error) {
	d, err := cli.Discover(ctx, at)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, cli.DiscoverTimeout)
	defer cancel()
	lists := make([][]adminapi.AuditEntry, len(d.Nodes))
	failed := make([]error, len(d.Nodes))
	var wg sync.WaitGroup
	for i, n := range d.Nodes {
		failed[i] = n.Err
		if n.Err == nil {
			wg.Go(func() {
				client := &adminapi.Client{Address: n.Member.Data.Admin, HTTP: at.Nodes}
				lists[i], failed[i] = client.Audit(ctx)
			})
		}
	}
	wg.Wait()

	if len(failed) > 0 && !slices.Contains(failed, nil) {
		return nil, errors.Join(failed...)
	}
	for i, err := range failed {
		if err != nil {
			fmt.Fprintf(warn, "warning: cannot read the audit log of %s: %v\n", d.Nodes[i].Member.Data.Node, err)
		}
	}
	if c := d.Snapshot.Cluster; c != nil {
		for _, id := range slices.Sorted(maps.Keys(c.Members)) {
			if _, registered := d.Node(id); !registered {
				fmt.Fprintf(warn,
					"warning: cannot read the audit log of %s: the node is not registered in ZooKeeper; start it, or read audit.jsonl in its data directory\n",
					id)
			}
		}
	}
	list := slices.Concat(lists...)
	slices.SortStableFunc(list, func(a, b adminapi.AuditEntry) int { return a.At.Compare(b.At) })
	return list, nil
}

// auditRow formats one audit entry as a table row. It escapes client-supplied text.
func auditRow(c adminapi.AuditEntry) string {
	messages := "-"
	if c.Messages != nil {
		messages = strconv.FormatUint(*c.Messages, 10)
	}
	return cli.Row("%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s",
		c.At.Local().Format(time.DateTime), c.Node, c.User, c.Remote, c.Verb, c.What, messages, c.Outcome)
}
