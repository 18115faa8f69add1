package logs

import (
	"fmt"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/listener"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// renderNodeDetails draws the pane with the full status of a node.
func renderNodeDetails(f page.Frame, n *data.Node) []string {
	t, st := f.Theme, n.Status
	g, role := page.StateStyle(t, n.State)
	box := component.Box{
		Title: t.Paint(style.Strong, n.ID) + " " + t.Paint(role, g+" "+n.StateText()),
		Right: t.Paint(style.Dim, "version "+st.Version),
	}
	age := page.StatusAgeNote(f, n)
	if age != "" {
		box.Title += "  " + age
	}
	w := f.W - 4
	var lines []string
	reasons := []string{st.Reason, n.Error}
	if n.Process != nil && n.Process.Error != "" {
		reasons = []string{"exited with an error: " + n.Process.Error}
	}
	for _, why := range reasons {
		lines = append(lines, component.Paragraph(t, style.Warn, " ", why, w)...)
	}
	for _, fact := range nodeFields(f, n) {
		lines = append(lines, component.WrapHanging(" "+t.Paint(style.Dim, component.Pad(fact[0], 11))+" ", fact[1], w+1)...)
	}
	return box.Render(t, lines, f.W, min(len(lines)+2, f.H/2))
}

// nodeFields returns the label and value of each line in the node details.
func nodeFields(f page.Frame, n *data.Node) [][2]string {
	st := n.Status
	if n.SeenAt.IsZero() {
		return [][2]string{{"admin", n.Admin + " (no response yet)"}}
	}
	p := st.Positions
	pr := st.Process
	z := st.ZooKeeper
	session := fmt.Sprintf("session %s, timeout %s, server %s, znode %s",
		z.SessionID, textfmt.Duration(time.Duration(z.TimeoutMS)*time.Millisecond), z.Server, z.Eid)
	if !z.Connected {
		session = "not connected"
	}
	cpu := ""
	if n.CPU >= 0 {
		cpu = fmt.Sprintf(", %.0f%% CPU", n.CPU)
	}
	out := [][2]string{
		{
			"process",
			fmt.Sprintf("pid %d since %s, %s of memory%s, %d goroutines", st.PID, st.StartedAt.In(f.Snap.At.Location()).Format("Jan 02 15:04:05"), component.Bytes(float64(pr.RSSBytes)), cpu, pr.Goroutines),
		},
		{"addresses", describeAddresses(st.Addresses, n.Admin)},
		{"epoch", fmt.Sprintf("%d, sealed %d; leader %s, sync %s", st.Epoch, st.Sealed, st.Leader, st.Sync)},
		{
			"log",
			fmt.Sprintf("from %s to %s; on disk to %s, committed to %s, applied to %s", component.Grouped(p.Start), component.Grouped(p.Append), component.Grouped(p.Flush), component.Grouped(p.Commit), component.Grouped(p.Applied)),
		},
		{
			"disk",
			fmt.Sprintf("store %s, free %s of %s", component.Bytes(float64(pr.StoreBytes)), component.Bytes(float64(pr.DiskFree)), component.Bytes(float64(pr.DiskTotal))),
		},
		{"zookeeper", session},
	}
	if l := st.Link; l != nil && !n.State.Leads() {
		lag := component.Bytes(n.LagBytes)
		if page.HasNormalLag(n) {
			lag = "<1s"
		}
		link := fmt.Sprintf("to %s at %s, lag %s", l.Leader, l.Address, lag)
		if !l.Connected {
			link = "to " + l.Leader + " is down: " + l.Error
		}
		out = append(out, [2]string{"link", link})
	}
	if n.State.Leads() {
		out = append(out, [2]string{
			"clients",
			textfmt.Count(st.Clients.Connections, "connection") + ", " + textfmt.Count(st.Clients.Subscriptions, "subscription"),
		})
	}
	return out
}

// describeAddresses lists a node's published addresses. `admin` is the address that the console uses.
func describeAddresses(a adminapi.Addresses, admin string) string {
	var clients strings.Builder
	for _, id := range listener.All() {
		if s := id.Spec(); s.Client && s.Advertised {
			fmt.Fprintf(&clients, "%s %s, ", id, a[id])
		}
	}
	return fmt.Sprintf("%sreplication %s, admin %s", &clients, a[listener.Repl], admin)
}
