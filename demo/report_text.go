package demo

import (
	"cmp"
	"fmt"
	"strings"

	"baton/node/admin/failover"
	"baton/node/textfmt"
)

// Text formats the report for a terminal with 80 columns.
func (r Report) Text() string {
	var b strings.Builder
	verdict := "PASSED: no confirmed message was lost, and the cluster is healthy"
	if err := r.Err(); err != nil {
		verdict = "FAILED"
	}
	fmt.Fprintln(&b, verdict)
	for _, p := range r.Problems {
		fmt.Fprintln(&b, "  - "+p)
	}
	if r.Interrupted {
		fmt.Fprintln(&b, "The run was interrupted before its planned end.")
	}
	fmt.Fprintf(&b, "\nMessages   sent %d, confirmed %d, received %d in %.1f s\n", r.Sent, r.Receipted, r.Received, float64(r.ElapsedMS)/1000)
	fmt.Fprintf(&b, "           lost %d, duplicates %d, out of order %d\n", r.Lost, r.Duplicates, r.OutOfOrder)
	fmt.Fprintf(&b, "           in doubt %d (recovered %d), resent %d, rejected %d, redelivered %d\n", r.InDoubt, r.Recovered, r.Resent, r.Refused, r.Redelivered)
	fmt.Fprintf(&b, "           latency p50 %.1f ms, p99 %.1f ms, longest outage %.0f ms\n", r.SendP50MS, r.SendP99MS, r.LongestGapMS)
	if len(r.Missing) > 0 {
		fmt.Fprintf(&b, "           missing: %s\n", strings.Join(r.Missing, " "))
	}
	if len(r.Failovers) > 0 {
		fmt.Fprintln(&b, "\nFailovers (milliseconds since the fault)")
		w := textfmt.NewTable(&b)
		fmt.Fprintln(w, "  cause\tleader\tepoch\tdetected\tsealed\telected\tpromoted\tconfirmed")
		for _, f := range r.Failovers {
			fmt.Fprintf(w, "  %s\t%s -> %s\t%d\t%s\t%s\t%s\t%s\t%s\n", f.Cause, cmp.Or(f.LeaderBefore, "-"), cmp.Or(f.LeaderAfter, "-"), f.Epoch,
				formatMillis(f.DetectedMS), formatMillis(f.SealedMS), formatMillis(f.ElectedMS), formatMillis(f.PromotedMS), formatMillis(f.FirstReceiptMS))
		}
		w.Flush()
	}
	b.WriteString(ClientImpactText(r.Failovers))
	fmt.Fprintln(&b, "\nFinal node state")
	w := textfmt.NewTable(&b)
	fmt.Fprintln(w, "  node\tprocess\trole\tepoch\tcommit\tlog hash")
	for _, n := range r.Nodes {
		process, role := n.Process, strings.TrimSuffix(n.Role+", "+n.State, ", ")
		if n.Partitioned {
			process += ", isolated"
		}
		if n.ExpectedDown {
			process += " (expected)"
		}
		fmt.Fprintf(w, "  %s\t%s\t%s\t%d\t%d\t%s at %d\n", n.Name, process, cmp.Or(strings.TrimPrefix(role, ", "), "-"), n.Epoch, n.Commit, cmp.Or(n.ChainHash, "-"), n.ChainPosition)
	}
	w.Flush()
	if r.ChainsEqual {
		fmt.Fprintln(&b, "  The logs are identical at every position that the nodes share.")
	}
	return b.String()
}

// ClientImpactText formats the impact of each failover on the clients. It returns "" if none is known.
func ClientImpactText(failovers []Failover) string {
	var b strings.Builder
	for i, f := range failovers {
		if f.Clients != nil {
			fmt.Fprintf(&b, "\nClients in failover %d: %s\n%s", i+1, f.Clients.Summary(), f.Clients.Text("  "))
		}
	}
	if b.Len() > 0 {
		b.WriteString("\n" + failover.Legend)
	}
	return b.String()
}

func formatMillis(v *float64) string {
	if v == nil {
		return "-"
	}
	return fmt.Sprintf("%.1f", *v)
}
