package election

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/demo/runreport"
	"baton/node/pkg/textfmt"
	rules "baton/repl/election"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// row is a line of the member table. Its member is nil if the node has no ZooKeeper session.
type row struct {
	node   string
	member *data.Member
}

// memberRows returns one row per member znode, followed by the registered nodes that have no znode.
func memberRows(s *data.Snapshot) []row {
	var out []row
	for i := range s.Tree.Members {
		out = append(out, row{s.Tree.Members[i].Node, &s.Tree.Members[i]})
	}
	for _, id := range s.Tree.Registered {
		if !slices.ContainsFunc(out, func(r row) bool { return r.node == id }) {
			out = append(out, row{node: id})
		}
	}
	return out
}

// render draws the members, four panes in two columns and, if there is room, the events. A small frame
// shows only the members and the checklist.
func (p *Page) render(f page.Frame) []string {
	if p.showTree {
		return p.renderTree(f)
	}
	v := view{Page: p, Frame: f, theme: f.Theme, snap: f.Snap}
	memberList := memberRows(f.Snap)
	membersHeight := min(max(len(memberList), 2)+borderAndHeader, f.H)
	if f.Small() {
		members := v.renderMembers(memberList, f.W, membersHeight)
		checklist := v.renderChecklist(v.checklistLines(f.W), f.W, f.H-membersHeight)
		return append(members, checklist...)
	}

	membersHeight = min(membersHeight, f.H*2/5)
	rowsLeft := f.H - membersHeight
	eventsHeight := v.eventsHeight(rowsLeft)
	return slices.Concat(
		v.renderMembers(memberList, f.W, membersHeight),
		v.renderColumns(f.W, rowsLeft-eventsHeight),
		v.renderEvents(f.W, eventsHeight),
	)
}

// Members draws the table of members without a cursor, in as many rows as it needs.
func Members(f page.Frame) []string {
	v := view{Frame: f, theme: f.Theme, snap: f.Snap}
	members := memberRows(f.Snap)
	return v.renderMembers(members, f.W, max(len(members), len(f.Snap.Nodes), 2)+borderAndHeader)
}

// borderAndHeader is the number of rows that the table of members needs besides the members.
const borderAndHeader = 3

// decisionHeight returns the preferred height of the decision pane.
func (v view) decisionHeight() int {
	const tallFrame = 30 // height from which the pane is larger
	const smallPane, largePane = 9, 13
	if v.H >= tallFrame || v.snap.Tree.Foreign {
		return largePane
	}
	return smallPane
}

// eventsHeight returns how many of the h rows below the members show events: half of the rows below
// the decision pane, or none if those are too few.
func (v view) eventsHeight(h int) int {
	const minRowsForEvents = 15
	belowDecision := h - v.decisionHeight()
	if belowDecision < minRowsForEvents {
		return 0
	}
	return belowDecision / 2
}

// renderColumns draws the checklist above the epochs on the left, and the decision above the ZooKeeper
// servers on the right. The checklist grows to fit its text.
func (v view) renderColumns(w, h int) []string {
	leftWidth := w * 3 / 5
	lines := v.checklistLines(leftWidth)
	checklistHeight := upperPaneHeight(max(v.decisionHeight(), len(lines)+2), h)
	left := v.renderChecklist(lines, leftWidth, checklistHeight)
	left = append(left, v.renderEpochs(leftWidth, h-checklistHeight)...)

	rightWidth := w - leftWidth
	decisionHeight := upperPaneHeight(v.decisionHeight(), h)
	right := v.renderDecision(rightWidth, decisionHeight)
	right = append(right, v.renderServers(rightWidth, h-decisionHeight)...)

	return component.JoinHorizontal([]int{leftWidth, rightWidth}, left, right)
}

// upperPaneHeight returns the height of the upper of two stacked panes. The upper pane gets the total
// height if the lower pane would have fewer than four rows.
func upperPaneHeight(want, total int) int {
	if total-want < 4 {
		return total
	}
	return want
}

type view struct {
	*Page // nil if another screen shows the members
	page.Frame
	theme style.Theme
	snap  *data.Snapshot
}

func (v view) paintTitle(s string) string { return v.theme.Paint(style.Strong, s) }

// minStateWidth is the width of the longest common state, "FOLLOWER catching up", with its symbol.
const minStateWidth = 22

// renderMembers draws the pane with the members of the election group.
func (v view) renderMembers(members []row, w, h int) []string {
	tree := &v.snap.Tree
	box := component.Box{Title: v.membersTitle(), Focus: v.Page != nil}
	if tree.Error != "" {
		cause := component.Cut(tree.Error, 50, v.theme.Glyphs.Ellipsis)
		box.Right = v.theme.Paint(style.Bad, "as of "+component.FormatTime(v.snap.At, tree.At)+": "+cause)
	}

	if len(members) == 0 {
		text := "no members are registered"
		if tree.Error != "" {
			text = "the members are unknown without a connection to ZooKeeper"
		}
		return box.Render(v.theme, []string{"", component.Center(v.theme.Paint(style.Dim, text), w-2)}, w, h)
	}

	if !tree.Foreign {
		box.Footer = v.theme.Paint(style.Dim, v.membersFooter())
	}
	table := v.memberTable(members, w)
	return box.Render(v.theme, table.Render(v.theme, w-2, h-2), w, h)
}

// membersFooter states the quorum size, and the session timeouts that the nodes have reported.
func (v view) membersFooter() string {
	text := fmt.Sprintf("%d of %d nodes required", v.snap.Quorum.Size, v.snap.Quorum.Replicas)
	var seconds []float64
	for i := range v.snap.Nodes {
		ms := v.snap.Nodes[i].Status.ZooKeeper.TimeoutMS
		if ms > 0 {
			seconds = append(seconds, float64(ms)/1000)
		}
	}
	if len(seconds) == 0 {
		return text
	}
	shortest, longest := slices.Min(seconds), slices.Max(seconds)
	if shortest == longest {
		return fmt.Sprintf("%s   session timeout %.1f s", text, longest)
	}
	return fmt.Sprintf("%s   session timeout %.1f to %.1f s", text, shortest, longest)
}

// membersTitle names the ZooKeeper path, the epoch, the phase and the leader.
func (v view) membersTitle() string {
	tree := &v.snap.Tree
	phase := cmp.Or(tree.Phase, "no election yet")
	if tree.Error != "" {
		phase = cmp.Or(tree.Phase, "phase unknown")
	}
	title := v.paintTitle(cmp.Or(tree.Path, "–"))
	switch {
	case tree.Foreign:
		title += v.theme.Paint(style.AccentBadge, " ActiveMQ cluster, read-only ")
	case v.neverReadTree():
		title += v.theme.Paint(style.Dim, "  epoch unknown")
	case tree.Error != "":
		title += v.theme.Paint(style.Dim, fmt.Sprintf("  last known: epoch %d, %s", tree.Epoch, phase))
	default:
		title += v.theme.Paint(style.Dim, fmt.Sprintf("  epoch %d, %s", tree.Epoch, phase))
	}
	if tree.Leader != "" {
		title += " " + v.theme.Paint(style.Dim, tree.Leader)
	}
	return title
}

// memberTable returns the table of members, with the columns that fit into a pane of w cells.
func (v view) memberTable(members []row, w int) component.Table {
	table := component.Table{
		Columns: []component.Column{
			page.NodeColumn(v.snap),
			{Title: "STATE"},
			{Title: "LOG POSITION", Width: 13, Right: true},
			{Title: "EPOCH", Width: 5, Right: true},
			{Title: "SEALED", Width: 6, Right: true},
			{Title: "SUSPECTS", Width: 8, Right: true},
			znodeColumn(members),
			{Title: "SESSION", Width: 16},
			{Title: "WEIGHT", Width: 6, Right: true},
		},
		Cursor: -1,
		Focus:  true,
		Dim:    v.snap.Tree.Error != "",
	}
	if v.Page != nil {
		table.Cursor = min(v.cursor.At, len(members)-1)
	}
	for _, r := range members {
		table.Rows = append(table.Rows, v.memberRow(r))
	}
	if v.snap.Tree.Foreign {
		adaptToActiveMQ(&table)
	} else {
		fitMemberColumns(&table, w)
	}
	return table
}

// adaptToActiveMQ renames the first column of the member table, and removes the columns about epochs.
// ActiveMQ has no epochs.
func adaptToActiveMQ(table *component.Table) {
	const epochColumn, firstSessionColumn = 3, 6
	table.Columns[0] = component.Column{Title: "MEMBER", Width: 12}
	table.Columns = slices.Delete(table.Columns, epochColumn, firstSessionColumn)
	for i := range table.Rows {
		table.Rows[i] = slices.Delete(table.Rows[i], epochColumn, firstSessionColumn)
	}
}

// fitMemberColumns drops columns from the right of the member table until the state fits into a pane
// of w cells. In a wide pane, an empty last column takes the spare width.
func fitMemberColumns(table *component.Table, w int) {
	const stateColumn, minColumns = 1, 3
	for len(table.Columns) > minColumns && table.Widths(w - 2)[stateColumn] < minStateWidth {
		table.Columns = table.Columns[:len(table.Columns)-1]
	}
	const widePane, wideStateWidth = 132, 32
	if w >= widePane {
		table.Columns[stateColumn].Width = wideStateWidth
		table.Columns = append(table.Columns, component.Column{})
	}
}

// znodeNumber returns the sequence number of a member's znode without leading zeros.
func znodeNumber(m *data.Member) string { return cmp.Or(strings.TrimLeft(m.Eid, "0"), "0") }

// znodeColumn returns a column that is wide enough for the znode numbers of the members.
func znodeColumn(members []row) component.Column {
	const maxDigits = 11
	c := component.Column{Title: "ZNODE", Width: len("ZNODE"), Right: true}
	for _, r := range members {
		if r.member != nil {
			c.Width = max(c.Width, min(len(znodeNumber(r.member)), maxDigits))
		}
	}
	return c
}

// memberRow returns the cells of a member. A node without a session has only the first three.
func (v view) memberRow(r row) []string {
	state := v.memberState(r)
	position := v.formatLogEnd(r.node)
	name := v.ShortID(r.node, page.NodeColumnWidth)
	m := r.member
	if m == nil {
		return []string{name, state, position}
	}
	n := v.snap.NodeByID(r.node)
	hasStatus := n != nil && !n.SeenAt.IsZero()
	if !hasStatus && m.Position >= 0 {
		position = component.Grouped(uint64(m.Position))
	}
	suspect := ""
	if m.Suspect > 0 {
		suspect = "epoch " + strconv.FormatUint(m.Suspect, 10)
	}
	if m.Suspect >= v.snap.Epoch {
		suspect = v.theme.Paint(style.Warn, suspect)
	}
	return []string{
		name,
		state,
		position,
		formatEpoch(m.Epoch),
		formatEpoch(m.Sealed),
		suspect,
		znodeNumber(m),
		m.Session,
		strconv.Itoa(m.Weight),
	}
}

// memberState returns the STATE cell. It prefers the node's own status to its znode.
func (v view) memberState(r row) string {
	n := v.snap.NodeByID(r.node)
	hasSession := r.member != nil
	hasRole := n != nil && (n.State.Leads() || n.State.Follows())
	isStarting := n != nil && n.Startup != nil
	switch {
	case !hasSession && !hasRole && !isStarting:
		return v.theme.Paint(style.Bad, v.theme.Glyphs.Down+" no session")
	case n == nil && v.snap.Tree.Foreign:
		return v.activeMQRole(r.member)
	case n == nil:
		return v.theme.Paint(style.Warn, v.theme.Glyphs.Unknown+" "+cmp.Or(r.member.State, "–"))
	}

	glyph, role := page.StateStyle(v.theme, n.State)
	text := n.StateText()
	stateShowsElection := n.State.Leads() || n.State == data.StateElected
	switch {
	case n.State == data.StateStaleLeader: // its epoch would not fit into 80 columns
		text = n.State.Label() + " stale"
	case isStarting: // it joins the election later
	case !hasSession:
		text = n.State.Label() + " no session"
		role = style.Warn
	case n.ID == v.snap.Tree.Leader && !stateShowsElection && v.snap.ZooKeeperUp():
		text += " " + v.theme.Glyphs.Vote + " elected"
	}
	return v.theme.Paint(role, glyph+" "+text)
}

// formatLogEnd formats the node's last log position. It appends "?" if the value is stale.
func (v view) formatLogEnd(id string) string {
	n := v.snap.NodeByID(id)
	if n == nil || n.SeenAt.IsZero() {
		return v.theme.Glyphs.Missing
	}
	end := component.Grouped(n.Log.End)
	if n.Fresh != data.Fresh {
		end += "?"
	}
	return end
}

// activeMQRole returns the role of a member of an ActiveMQ store. The master publishes an address,
// and the member with the lowest sequence number is the elector.
func (v view) activeMQRole(m *data.Member) string {
	text := v.theme.Paint(style.Text, v.theme.Glyphs.Follower+" slave")
	if m.Address != "" {
		text = v.theme.Paint(style.Good, v.theme.Glyphs.Leader+" master "+m.Address)
	}
	if m.Eid == v.snap.Tree.Members[0].Eid {
		text += v.theme.Paint(style.Accent, " "+v.theme.Glyphs.Vote+" elector")
		if m.Elected != "" {
			sequenceNumber := cmp.Or(strings.TrimLeft(m.Elected, "0"), "0") // without leading zeros
			text += v.theme.Paint(style.Dim, ", chose "+sequenceNumber)
		}
	}
	return text
}

func formatEpoch(n uint64) string {
	if n == 0 {
		return "–"
	}
	return strconv.FormatUint(n, 10)
}

// renderChecklist draws the pane that explains why the leader was elected or why none exists.
func (v view) renderChecklist(lines []string, w, h int) []string {
	leader := v.snap.LeaderNode()
	blockedStates := []data.State{data.StatePromoting, data.StateNoQuorum, data.StateStalled, data.StateHalted}
	title, role := "why is there no leader?", style.Bad
	switch {
	case v.snap.Tree.Foreign:
		title, role = "is there a master?", style.Text
	case v.snap.Health == data.HealthUndetermined:
		title, role = "is there a leader?", style.Warn
	case v.explainsWinner(leader):
		title, role = "why is "+leader.ID+" the leader?", style.Text
	case leader != nil && slices.Contains(blockedStates, leader.State):
		title = "why is " + leader.ID + " not serving?"
	}
	box := component.Box{Title: v.paintTitle(title), Alarm: role, Pad: true}
	return box.Render(v.theme, lines, w, h)
}

// isServing reports whether the leader, which may be nil, serves clients and its status is not stale.
func isServing(leader *data.Node) bool {
	return leader != nil && leader.State == data.StateLeader && leader.Fresh != data.Stale
}

// explainsWinner reports whether the pane explains why the leader, which may be nil, has won. A lesson can
// hold a new leader before it serves.
func (v view) explainsWinner(leader *data.Node) bool {
	isHeld := leader != nil && v.snap.Health == data.HealthHeld
	return isHeld || isServing(leader)
}

// checklistLines explains why the leader was elected, or why there is no leader. It adds the predicted next leader
// and the election checklist.
func (v view) checklistLines(paneWidth int) (out []string) {
	w := component.Box{Pad: true}.Inner(paneWidth)
	prediction, unelectable := v.snap.NextLeader()
	leader := v.snap.LeaderNode()
	switch {
	case v.explainsWinner(leader):
		out = component.Paragraph(v.theme, style.Text, "", v.snap.WhyLeader(leader), w)
	case prediction != "" && !unelectable: // if no leader can be elected, the prediction itself says why
		out = component.Paragraph(v.theme, style.Text, "", v.snap.BlockingCondition(), w)
	}
	role := style.Dim
	if unelectable && v.snap.Health != data.HealthHealthy { // a healthy cluster of one node has no next leader either
		role = style.Warn
	}
	if prediction != "" {
		out = append(out, component.Paragraph(v.theme, role, "", prediction+".", w)...)
	}
	const minHeightForBlankLine = 30
	if len(out) > 0 && v.H >= minHeightForBlankLine {
		out = append(out, "")
	}
	return append(out, page.CheckLines(v.theme, v.snap.Checklist(), w)...)
}

// renderDecision draws the result of the last election.
// For an ActiveMQ cluster, or if no ballots were recorded, it draws the election rules instead of the result.
func (v view) renderDecision(w, h int) []string {
	if v.snap.Tree.Foreign {
		return v.renderActiveMQRules(w, h)
	}

	epoch := v.snap.Tree.Epoch
	ballots, rule := data.Ballots(v.snap.Events, epoch)
	title := v.paintTitle(fmt.Sprintf("election for epoch %d", epoch))
	if v.neverReadTree() {
		title = v.paintTitle("election")
	}
	box := component.Box{Title: title, Footer: v.theme.Paint(style.Dim, "v tree")}
	if len(ballots) == 0 {
		box.Pad = true
		return box.Render(v.theme, v.noBallotsLines(box.Inner(w)), w, h)
	}

	lines := v.ballotTable(ballots, w).Render(v.theme, w-2, len(ballots)+1)
	for _, b := range ballots {
		if b.Uncounted {
			note := component.Clean(b.Node) + " voted too late, or could not lead."
			lines = append(lines, component.Paragraph(v.theme, style.Warn, "  ", note, w-5)...)
		}
	}
	if rule != "" && !v.explainsWinner(v.snap.LeaderNode()) {
		lines = append(lines, "", "  "+v.theme.Paint(style.Accent, page.RuleLabel(rule)))
	}
	lostData := func(m rules.Member) bool { return m.Loss.Possible.Epoch > 0 }
	if slices.ContainsFunc(v.snap.Tree.View.Members, lostData) {
		const note = "A node lost data. It rejects candidates behind its former log position."
		lines = append(lines, component.Paragraph(v.theme, style.Dim, "  ", note, w-5)...)
	}
	return box.Render(v.theme, lines, w, h)
}

// noBallotsLines states that no ballots were recorded and summarizes the election rules, in lines of w cells.
func (v view) noBallotsLines(w int) []string {
	const summary = "A quorum seals the epoch. Among those nodes, the newest log wins. " +
		"Ties: reachability, weight, join order."
	lines := component.Paragraph(v.theme, style.Dim, "", "No details were recorded.", w)
	return append(lines, textfmt.Wrap(summary, w)...)
}

// ballotTable returns the table of ballots for a pane of w cells, with the winner marked.
// The node column grows to fit the names, up to a quarter of the pane.
func (v view) ballotTable(ballots []runreport.Ballot, w int) component.Table {
	table := component.Table{
		Columns: []component.Column{
			{Title: "NODE", Width: 4},
			{Title: "EPOCH", Width: 5, Right: true},
			{Title: "POSITION", Width: 13, Right: true},
		},
		Cursor: -1,
	}
	nodeColumn := &table.Columns[0]
	for _, b := range ballots {
		name := b.Node
		if b.Won {
			name = v.theme.Paint(style.Good, name+" "+v.theme.Glyphs.Vote)
		}
		nodeColumn.Width = max(nodeColumn.Width, min(component.Width(name), w/4))
		table.Rows = append(table.Rows, []string{name, fmt.Sprint(b.LastEpoch), component.Grouped(b.Position)})
	}
	return table
}

// renderActiveMQRules draws the pane that explains how an ActiveMQ cluster elects its master.
func (v view) renderActiveMQRules(w, h int) []string {
	paragraphs := []string{
		"The member with the lowest sequence number is the elector.",
		"Without a master, each member publishes its log position. The elector chooses the member with the highest position.",
		"The new master publishes its address. While a master exists, positions are -1 (not published).",
		"ActiveMQ has no epochs, so it cannot fence a replaced master.",
	}
	var lines []string
	for _, p := range paragraphs {
		lines = append(lines, textfmt.Wrap(p, w-4)...)
	}
	box := component.Box{
		Title:  v.paintTitle("ActiveMQ's election"),
		Pad:    true,
		Footer: v.theme.Paint(style.Dim, "v tree"),
	}
	return box.Render(v.theme, lines, w, h)
}

// neverReadTree reports whether every attempt of the console to read the election state has failed.
func (v view) neverReadTree() bool { return v.snap.Tree.Error != "" && v.snap.Tree.Epoch == 0 }

// renderEpochs draws the pane with the history of epochs.
func (v view) renderEpochs(w, h int) []string {
	box := component.Box{
		Title:  v.paintTitle("epochs"),
		Footer: v.theme.Paint(style.Dim, "[ ] step through history"),
	}
	table := v.epochTable()
	if len(table.Rows) == 0 {
		text := "  no elections yet"
		if v.neverReadTree() {
			text = "  unknown"
		}
		return box.Render(v.theme, []string{v.theme.Paint(style.Dim, text)}, w, h)
	}
	return box.Render(v.theme, table.Render(v.theme, w-2, h-2), w, h)
}

// epochTable returns a table with one row per epoch.
func (v view) epochTable() component.Table {
	table := component.Table{
		Columns: []component.Column{
			{Title: "EPOCH", Width: 5, Right: true},
			{Title: "LEADER", Width: 6},
			{Title: "FROM", Width: 8},
			{Title: "TO", Width: 8},
			{Title: "ENDED BY"},
			{Title: "OUTAGE", Width: 8, Right: true},
		},
		Cursor: -1,
	}
	fromColumn, toColumn := &table.Columns[2], &table.Columns[3]
	outageColumn := &table.Columns[len(table.Columns)-1]
	for _, e := range v.snap.Epochs() {
		to, cause, outage := "now", "", ""
		if !e.To.IsZero() {
			to = component.FormatTime(v.snap.At, e.To)
		}
		if e.Outage != nil {
			cause = e.Outage.Cause
			outage = e.Outage.ElapsedText(v.snap.At)
			outageColumn.Width = max(outageColumn.Width, len(outage))
		}
		number := strconv.FormatUint(e.Number, 10)
		from := component.FormatTime(v.snap.At, e.From)
		fromColumn.Width = max(fromColumn.Width, len(from))
		toColumn.Width = max(toColumn.Width, len(to))
		table.Rows = append(table.Rows, []string{number, e.Leader, from, to, cause, outage})
	}
	return table
}

// renderEvents draws the ZooKeeper, election and console events.
// It shows the newest ones that fit, and returns nil if there is no room for any.
func (v view) renderEvents(w, h int) []string {
	if h < 3 {
		return nil
	}
	var lines []string
	for _, e := range v.snap.Events {
		if strings.HasPrefix(e.Kind, "zk.") || strings.HasPrefix(e.Kind, "election.") || e.Kind == data.KindConsole {
			prefix := v.theme.Paint(style.Dim, component.FormatMillis(v.snap.At, e.At)) + " " + component.Pad(e.Node, 9) + " "
			lines = append(lines, component.WrapHanging(prefix, e.Text, w-4)...)
		}
	}
	box := component.Box{
		Title: v.paintTitle("events") + v.theme.Paint(style.Dim, "  ZooKeeper, elections and your actions"),
		Pad:   true,
	}
	visibleRows := h - 2 // without the borders
	first := max(0, len(lines)-visibleRows)
	return box.Render(v.theme, lines[first:], w, h)
}

// renderServers draws the pane with the ZooKeeper servers.
func (v view) renderServers(w, h int) []string {
	host := ""
	if w < 60 { // omit the common host name, so that the ports stay visible
		host = sharedHost(v.snap.Servers)
	}
	box := component.Box{Title: v.paintTitle("zookeeper servers")}
	if host != "" {
		box.Title += v.theme.Paint(style.Dim, "  at "+host)
	}
	if len(v.snap.Servers) == 0 {
		return box.Render(v.theme, []string{v.theme.Paint(style.Dim, "  server addresses unknown")}, w, h)
	}
	table := v.serverTable(host, w-2)
	return box.Render(v.theme, table.Render(v.theme, w-2, h-2), w, h)
}

// serverTable returns the table of ZooKeeper servers, with host removed from their addresses.
// It drops columns from the right until the addresses fit into a table of w cells.
func (v view) serverTable(host string, w int) component.Table {
	table := component.Table{
		Columns: []component.Column{
			{Title: "SERVER"},
			{Title: "MODE", Width: 10},
			{Title: "CONN", Width: 4, Right: true},
			{Title: "ZNODES", Width: 6, Right: true},
			{Title: "LATENCY", Width: 7, Right: true},
		},
		Cursor: -1,
	}
	const addressColumn, minColumns = 0, 2
	for _, server := range v.snap.Servers {
		address := strings.TrimPrefix(server.Address, host)
		for len(table.Columns) > minColumns && table.Widths(w)[addressColumn] < component.Width(address) {
			table.Columns = table.Columns[:len(table.Columns)-1]
		}
		table.Rows = append(table.Rows, v.serverRow(server, address))
	}
	return table
}

// serverRow returns the cells of a ZooKeeper server. Only a server that serves clients has figures.
func (v view) serverRow(server data.ZKServer, address string) []string {
	var mode, connections, znodes, latency string
	switch {
	case server.Error != "":
		mode = v.theme.Paint(style.Bad, v.theme.Glyphs.Down+" down")
	case server.At.IsZero():
		mode = v.theme.Paint(style.Dim, v.theme.Glyphs.Starting+" checking")
	case server.Mode == data.ZKModeNoQuorum:
		mode = v.theme.Paint(style.Warn, server.Mode)
	default:
		mode = v.theme.Paint(style.Text, server.Mode)
		connections = strconv.Itoa(server.Connections)
		znodes = strconv.Itoa(server.NodeCount)
		latency = latencyText(server.Took)
	}
	return []string{address, mode, connections, znodes, latency}
}

func latencyText(d time.Duration) string {
	if d < page.NormalLatency {
		return "<" + textfmt.Duration(page.NormalLatency)
	}
	return textfmt.Duration(d)
}

// sharedHost returns the host name that all servers have in common. It returns "" if the hosts
// differ, if the host is an IPv6 address, or if there are fewer than two servers.
func sharedHost(servers []data.ZKServer) string {
	if len(servers) < 2 {
		return ""
	}
	shared, _, err := net.SplitHostPort(servers[0].Address)
	if err != nil || strings.Contains(shared, ":") {
		return ""
	}
	for _, z := range servers[1:] {
		host, _, err := net.SplitHostPort(z.Address)
		if err != nil || host != shared {
			return ""
		}
	}
	return shared
}
