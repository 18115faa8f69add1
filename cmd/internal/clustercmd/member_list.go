package clustercmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
)

// member is one row of baton member list.
type member struct {
	Node         string `json:"node"`
	Membership   string `json:"membership"` // "voter", "joining" or "leaving"
	Reachable    bool   `json:"reachable"`
	Role         string `json:"role,omitempty"`
	State        string `json:"state,omitempty"`
	Version      string `json:"version,omitempty"`
	StompAddress string `json:"stomp_address,omitempty"`
	AdminAddress string `json:"admin_address,omitempty"`
}

func memberListCommand() *cobra.Command {
	var o cli.OperatorFlags
	c := &cobra.Command{
		Use:   "list",
		Short: "List the members of the cluster",
		Long: `List the members of the cluster, including those that are unreachable. During a
membership change, a node is shown as joining or leaving.`,
		Example: "  baton member list",
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := o.Discover(cmd.Context())
			if err != nil {
				return err
			}
			if d.Snapshot.Cluster == nil {
				return cli.Exit(cli.ExitUnreachable, fmt.Errorf("cannot read the membership: %s", cmp.Or(d.Outage(), "the cluster has no record in ZooKeeper")))
			}
			return cli.PrintTable(cmd, listMembers(d), "NODE\tMEMBERSHIP\tROLE\tSTATE\tSTOMP\tADMIN\tVERSION", memberRow)
		},
	}
	cli.AddWatchFlag(c)
	o.AddFlags(c)
	return c
}

// listMembers returns the members before and after a pending change, sorted by ID. d must have a
// cluster record.
func listMembers(d cli.Cluster) (list []member) {
	c := d.Snapshot.Cluster
	before := slices.Collect(maps.Keys(c.Members))
	after := before
	if c.Outgoing != nil {
		before = slices.Collect(maps.Keys(c.Outgoing.Members))
	}
	if len(c.Target) > 0 {
		after = c.Target
	}
	leader, _ := d.Leader()
	for _, id := range d.NodeIDs() {
		m := member{Node: id, Membership: "voter"}
		switch was, stays := slices.Contains(before, id), slices.Contains(after, id); {
		case !was && !stays:
			continue
		case !was:
			m.Membership = "joining"
		case !stays:
			m.Membership = "leaving"
		}
		n, listed := d.Node(id)
		m.StompAddress, m.AdminAddress = n.Member.Data.Clients, n.Member.Data.Admin
		if listed && n.Err == nil {
			m.Reachable, m.Role, m.State, m.Version = true, n.Status.Role, n.Status.State, n.Status.Version
		}
		for _, f := range leader.Status.Followers {
			if !listed && f.Node == id && f.Connected { // only the leader knows a node outside --endpoints
				m.Reachable, m.Role, m.State = true, adminapi.RoleFollower, f.State
			}
		}
		list = append(list, m)
	}
	return list
}

func memberRow(m member) string {
	if !m.Reachable {
		m.State = "unreachable"
	}
	cells := []string{m.Node, m.Membership, m.Role, m.State, m.StompAddress, m.AdminAddress, m.Version}
	for i := range cells {
		cells[i] = cmp.Or(cells[i], "-")
	}
	return strings.Join(cells, "\t")
}
