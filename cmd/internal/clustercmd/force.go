package clustercmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
)

// forceFlag is the value of --force, which overrides the protection of the quorum.
type forceFlag struct{ set bool }

// addFlag adds --force. Call it after c.RunE is set, because it adds a hint to refusals.
func (f *forceFlag) addFlag(c *cobra.Command) {
	c.Flags().BoolVar(&f.set, "force", false, "proceed even if the cluster would lose quorum")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if f.set { // a script does not need --yes as well
			cli.Annotate(cmd, cli.Unattended)
		}
		err := run(cmd, args)
		if _, refused := errors.AsType[adminapi.QuorumRiskError](err); refused {
			return fmt.Errorf("%w; use --force to proceed anyway", err)
		}
		return err
	}
}

// confirm is like [cli.Confirm], but fails with `risk` if that is not nil and --force is not set. A
// dry run fails in the same way.
func (f *forceFlag) confirm(cmd *cobra.Command, risk error, describe func() (cli.Effect, error)) (bool, error) {
	if risk != nil && !f.set {
		return false, risk
	}
	return cli.Confirm(cmd, describe)
}

// availabilityOf returns the input of the quorum rules. A node that denies access is running, so the
// leader's view of it applies.
// A node that fails in any other way is reported without a status.
func availabilityOf(cluster cli.Cluster) adminapi.Availability {
	var reports []adminapi.NodeReport
	for _, id := range cluster.NodeIDs() {
		n, listed := cluster.Node(id)
		switch {
		case listed && n.Err == nil:
			reports = append(reports, adminapi.NodeReport{Node: id, Status: &n.Status})
		case listed && !errors.Is(n.Err, adminapi.ErrDenied):
			reports = append(reports, adminapi.NodeReport{Node: id, Startup: n.Startup()})
		}
	}
	return adminapi.AvailabilityOf(reports)
}
