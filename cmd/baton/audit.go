package main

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

	"baton/node/admin/adminapi"
)

func auditCommand() *cobra.Command {
	var o operatorFlags
	var match string
	var since time.Duration
	var asJSON bool
	c := &cobra.Command{
		Use:   "audit",
		Short: "List who changed what: purges, moves, deletions, transfers, durable subscriptions",
		Long: `Lists what was changed by operators, and by clients beside sending and receiving, the newest last. Each node keeps its
newest thousand changes, and some more in audit.jsonl in its data directory. The log has each of them as well, and what was refused.`,
		Example: "  baton audit --since 24h\n  baton audit --match purge --json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if since < 0 {
				return usageError("--since is %s: it cannot be negative", since)
			}
			if err := o.prove(); err != nil {
				return err
			}
			list, err := changes(cmd.Context(), o.place, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			list = slices.DeleteFunc(list, func(c adminapi.Change) bool {
				text := strings.Join([]string{c.Node, c.User, c.Remote, c.Verb, c.What, c.Outcome}, " ")
				return since > 0 && time.Since(c.At) > since || !strings.Contains(strings.ToLower(text), strings.ToLower(match))
			})
			return printList(cmd.OutOrStdout(), list, asJSON, printChanges)
		},
	}
	o.add(c)
	c.Flags().StringVar(&match, "match", "", "only changes with this text, in whatever case: a user, a queue, a verb")
	c.Flags().DurationVar(&since, "since", 0, "only those of so long ago, 0 = all that are kept")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON, one object a line")
	return c
}

// changes are those of all nodes, by time. A node that does not answer is named.
func changes(ctx context.Context, at place, warn io.Writer) ([]adminapi.Change, error) {
	d, err := discover(ctx, at)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, discoverTimeout)
	defer cancel()
	lists, failed := make([][]adminapi.Change, len(d.nodes)), make([]error, len(d.nodes))
	var wg sync.WaitGroup
	for i, n := range d.nodes {
		if failed[i] = n.err; n.err == nil {
			wg.Go(func() {
				lists[i], failed[i] = (&adminapi.Client{Address: n.member.Data.Admin, HTTP: at.nodes}).Audit(ctx)
			})
		}
	}
	wg.Wait()
	if len(failed) > 0 && !slices.Contains(failed, nil) {
		return nil, errors.Join(failed...)
	}
	for i, err := range failed {
		if err != nil {
			fmt.Fprintf(warn, "the changes of %s are missing: %v\n", d.nodes[i].member.Data.Node, err)
		}
	}
	if c := d.snap.Cluster; c != nil {
		for _, id := range slices.Sorted(maps.Keys(c.Members)) {
			if !slices.ContainsFunc(d.nodes, func(n discoveredNode) bool { return n.member.Data.Node == id }) {
				fmt.Fprintf(warn, "the changes of %s are missing: it is not in ZooKeeper, so start it, or read audit.jsonl in its data directory\n", id)
			}
		}
	}
	list := slices.Concat(lists...)
	slices.SortStableFunc(list, func(a, b adminapi.Change) int { return a.At.Compare(b.At) })
	return list, nil
}

// printChanges quotes what clients have chosen.
func printChanges(out io.Writer, list []adminapi.Change) error {
	w := newTable(out)
	fmt.Fprintln(w, "AT\tNODE\tUSER\tFROM\tVERB\tWHAT\tMESSAGES\tOUTCOME")
	for _, c := range list {
		messages := "-"
		if c.Messages != nil {
			messages = strconv.FormatUint(*c.Messages, 10)
		}
		what := strings.Trim(strconv.Quote(c.What), `"`)
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", c.At.Local().Format(time.DateTime), c.Node, c.User, c.Remote, c.Verb, what, messages, c.Outcome)
	}
	return w.Flush()
}
