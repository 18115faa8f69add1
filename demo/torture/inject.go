package torture

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"baton/demo/corruption"
	"baton/demo/fault"
	"baton/demo/supervisor"
	"baton/node/pkg/sleep"
)

// observeEvery is the interval at which a round checks for repairs and exits.
const observeEvery = 50 * time.Millisecond

// lastFaultTime is the minimum time for which the load runs after the last fault of a round. It is
// longer than the default election timeout, so that the cluster can react to the fault.
const lastFaultTime = 2 * time.Second

// injectPlan injects the faults one at a time, each no earlier than its planned time. A copy-dir
// fault delays the rest of the plan by its duration, to preserve the interval before the rollback.
// If ctx is cancelled, injectPlan reports the pending faults and returns.
func (r *round) injectPlan(ctx context.Context, plan []fault.Fault) {
	origin := r.began
	for i, f := range plan {
		r.observeUntil(ctx, origin.Add(f.At))
		if ctx.Err() != nil {
			r.reportPending(plan[i:])
			return
		}
		r.injectFault(ctx, f)
		if f.Name == "copy-dir" {
			origin = time.Now().Add(-f.At) // as if the copy had ended at its planned time
		}
	}
}

// observeUntil calls observeCluster periodically until the given time, or until ctx is cancelled.
func (r *round) observeUntil(ctx context.Context, end time.Time) {
	r.observeCluster()
	for time.Now().Before(end) && ctx.Err() == nil {
		sleep.For(ctx, min(observeEvery, time.Until(end)))
		r.observeCluster()
	}
}

// reportPending adds the faults that an interrupted round has not injected to the report.
func (r *round) reportPending(pending []fault.Fault) {
	for _, f := range pending {
		r.report.NotInjected[f.Name]++
	}
	r.logf("the round was interrupted; faults that were not injected: %s", fault.FormatPlan(pending))
}

// injectFault injects one fault. It skips a fault that the cluster is not required to tolerate.
func (r *round) injectFault(ctx context.Context, f fault.Fault) {
	ctx, cancel := context.WithTimeout(ctx, faultTimeout)
	defer cancel()

	// Check a storage fault against the budget of its target node.
	if isDamaging(f.Name) || f.Name == "copy-dir" {
		node, err := r.c.ResolveNode(ctx, f.Node)
		if err == nil {
			err = r.budget.check(f.Name, node)
		}
		if err != nil {
			r.report.Skipped[f.Name]++
			r.logf("skipped %s %s: %v", f.Name, f.Node, err)
			return
		}
		f.Node = node
	}

	r.w.rec.addFault(f)
	node, err := r.c.Inject(ctx, f)
	damage := r.c.TakeDamage()
	if err != nil { // for example, an earlier fault has already stopped the target
		r.report.NotInjected[f.Name]++
		r.logf("%s %s: %v", f.Name, node, err)
		return
	}

	// Record the fault and the damage that it caused.
	r.budget.record(f.Name, node, damage)
	r.report.Faults[f.Name]++
	text := strings.TrimSpace(f.Name + " " + node)
	for _, d := range damage {
		text += "; " + d.Text
	}
	r.logf("%s", text)
}

// observeCluster reports unexpected process exits and records which nodes have been repaired.
func (r *round) observeCluster() {
	r.reportExits()
	replicas := healthyReplicas(r.c.Nodes(), r.c.Statuses(), r.c.ReachesZooKeeper)
	for _, node := range r.budget.update(time.Now(), replicas) {
		r.report.Repairs++
		r.logf("%s is repaired", node)
	}
}

func (r *round) reportExits() {
	for _, exit := range r.c.TakeUnexpectedExits() {
		r.addProblem("%s", exit)
	}
}

// recoverCluster undoes all faults and waits until the cluster is healthy and has repaired every
// storage fault.
func (r *round) recoverCluster(ctx context.Context) {
	if err := r.removeFaults(ctx); err != nil {
		r.addProblem("cannot remove the faults: %v", err)
	}
	began := time.Now()
	err := r.waitRepaired(ctx)
	elapsed := time.Since(began).Round(time.Millisecond)
	if err != nil {
		r.addProblem("the cluster has not recovered %v after all faults were removed: %v; unrepaired storage faults: %s",
			elapsed, err, r.budget)
		return
	}
	r.logf("all faults removed; the cluster was healthy after %v", elapsed)
}

// removeFaults undoes all faults and starts every process. It continues after an error.
func (r *round) removeFaults(ctx context.Context) error {
	errs := []error{r.c.Resume(""), r.c.Heal("")}
	_, err := r.c.Inject(ctx, fault.Fault{Name: "start-zookeeper"})
	if err != nil && !errors.Is(err, supervisor.ErrRunning) {
		errs = append(errs, err)
	}
	for _, node := range r.budget.nodesNeedingRestart() {
		err := r.c.Do(ctx, "stop", node)
		if err != nil && !errors.Is(err, supervisor.ErrNotRunning) {
			errs = append(errs, err)
		}
	}
	errs = append(errs, r.c.StartAll())
	return errors.Join(errs...)
}

// waitRepaired waits until the cluster is healthy and no node has an unrepaired storage fault.
func (r *round) waitRepaired(ctx context.Context) error {
	for {
		err := r.c.WaitHealthy(ctx)
		r.observeCluster()
		if err != nil || len(r.budget.damaged) == 0 {
			return err
		}
		if !sleep.For(ctx, observeEvery) {
			r.observeCluster()
			return errors.New("the cluster is healthy, but the corruption was not repaired")
		}
	}
}

// removeUnusedFiles removes unused directory copies and quarantined logs after a
// successful round, so that a long run does not fill the disk.
func (r *round) removeUnusedFiles() {
	for _, node := range r.c.NodeNames() {
		dir := r.c.NodeDir(node)
		errs := []error{os.RemoveAll(corruption.CopyPath(dir))}
		entries, readErr := os.ReadDir(dir) // after an error, entries holds those that were read
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), "damaged-") {
				errs = append(errs, os.RemoveAll(filepath.Join(dir, e.Name())))
			}
		}
		errs = append(errs, readErr)
		if err := errors.Join(errs...); err != nil {
			r.logf("cannot remove the quarantined logs of %s: %v", node, err)
		}
	}
}
