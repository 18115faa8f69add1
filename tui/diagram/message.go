package diagram

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"baton/demo/lesson"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// This file draws the cluster of the lesson that follows one message, which is called A. The picture has the
// same columns as the usual one. It shows A wherever A is: at the producer, on a held link, in a log, and at the
// consumer.

// Sizes of the picture of one message, in cells.
const (
	messageTopRows    = 2 // the title of the logs
	messageBottomRows = 1 // the legend
	messageMaxPitch   = 4
	messageCardsWidth = 100 // in a terminal of this width, nodes have a border
	messageNoteWidth  = 19  // see lesson.MessageNode.Note
	messageNameWidth  = 15  // the cursor, the symbol, the ID and the role of a node
	clientBoxHeight   = 4
)

// MessageHeight is like [Height] for a cluster that runs the lesson about one message.
func MessageHeight(nodes, limit int) int {
	r := newMessageRows(nodes, limit)
	return max(2*clientBoxHeight, messageTopRows+max(1, nodes)*r.pitch) + messageBottomRows
}

func newMessageRows(nodes, h int) rows {
	room := max(0, h-messageTopRows-messageBottomRows)
	pitch := max(1, min(messageMaxPitch, room/max(1, nodes)))
	return rows{margin: messageTopRows, pitch: pitch, shown: min(nodes, room/pitch)}
}

// newMessageGeometry divides the picture of one message. If the width is too small, it omits ZooKeeper first, and
// then the clients.
func newMessageGeometry(f page.Frame, h int) geometry {
	minLog := 14
	g := geometry{rows: newMessageRows(len(f.Snap.Nodes), h), clients: 19, nodes: messageNoteWidth + 3, links: 7, zooKeeper: 18}
	g.cards = f.W >= messageCardsWidth && g.pitch >= cardHeight
	switch {
	case g.cards && f.W >= wideWidth:
		g.clients, g.nodes, g.links, minLog = 29, 26, 15, 24
	case g.cards:
		g.clients, g.nodes, g.links, minLog = 23, 24, 10, 24
	case g.pitch == 1:
		g.nodes += messageNameWidth - 2
	}
	logWidth := func() int { return f.W - g.logLeft() - g.zooKeeper }
	if logWidth() < minLog {
		g.zooKeeper = 0
	}
	if logWidth() < minLog {
		g.clients = 0
	}
	g.nodes = max(0, min(g.nodes, f.W-g.links-minLog))
	g.links = min(g.links, f.W)
	g.log = max(0, logWidth())
	return g
}

// messageDrawing holds the input for the picture of one message.
type messageDrawing struct {
	*drawing
	message *lesson.MessageView
}

// render draws the picture in rows of at most d.W cells. It uses at most h rows, unless the nodes need more.
func (d messageDrawing) render(h int) []string {
	body := component.JoinHorizontal([]int{d.nodes, d.links, d.log}, d.nodeColumn(), d.linkColumn(), d.logColumn())
	title := component.Fill("", d.nodes+d.links) + d.theme.Paint(style.Dim, component.Fit(d.log, "log on disk", ""))
	cluster := append([]string{"", title}, body...)
	height := max(len(cluster), min(2*clientBoxHeight, h-messageBottomRows))
	left := component.JoinHorizontal([]int{d.clients, d.zooKeeperLeft() - d.clients}, d.clientColumn(height), cluster)
	left = append(left, d.legendRow())
	return component.JoinHorizontal([]int{d.zooKeeperLeft(), d.zooKeeper}, left, d.zooKeeperBox(len(left)))
}

// nodeAt returns the lesson's view of node i. It is the zero value if the lesson has not observed that node yet.
func (d messageDrawing) nodeAt(i int) lesson.MessageNode {
	for _, n := range d.message.Nodes {
		if n.ID == d.snap.Nodes[i].ID {
			return n
		}
	}
	return lesson.MessageNode{}
}

// hub returns the index of the leader, or of the killed leader during an election. It returns -1 if there is none.
func (d messageDrawing) hub() int {
	id := cmp.Or(d.message.Leader, d.message.Killed)
	return slices.IndexFunc(d.snap.Nodes[:d.shown], func(n data.Node) bool { return n.ID == id })
}

// token draws A, or another record, in a row of text.
func (d messageDrawing) token(role style.Role, name string) string {
	return d.theme.Paint(role, "["+name+"]")
}

// describeProducer returns two rows of at most 12 cells. The producer keeps A until it has a receipt.
func (d messageDrawing) describeProducer() []string {
	m := d.message
	sent := "sent"
	if m.Sends > 1 {
		sent = "resent"
	}
	switch {
	case m.Sends == 0:
		return []string{d.token(style.GoodBadge, "A"), d.theme.Paint(style.Dim, "not sent yet")}
	case !m.Receipt:
		return []string{d.token(style.GoodBadge, "A") + " " + sent, d.theme.Paint(style.Accent, "no receipt")}
	}
	return []string{sent + " A", d.theme.Paint(style.Good, d.theme.Glyphs.OK+" receipt")}
}

// describeConsumer returns two rows of at most 12 cells. The consumer has one A per delivery.
func (d messageDrawing) describeConsumer() []string {
	m := d.message
	if m.Deliveries == 0 {
		return []string{d.theme.Paint(style.Dim, "has nothing")}
	}
	const maxCopies = 3
	copies := strings.Repeat(d.token(style.GoodBadge, "A")+" ", min(maxCopies, m.Deliveries))
	if m.Acknowledged {
		return []string{copies, d.theme.Paint(style.Good, "acknowledged")}
	}
	return []string{copies, d.theme.Paint(style.Accent, "no ack yet")}
}

// clientColumn draws the producer at the top and the consumer at the bottom of h rows, with their lines to the hub.
func (d messageDrawing) clientColumn(h int) []string {
	if d.clients == 0 || h < 2*clientBoxHeight {
		return nil
	}
	boxWidth := min(20, d.clients-3)
	box := func(title string, lines []string) []string {
		return component.Box{Title: d.theme.Paint(style.Strong, title), Pad: true}.Render(d.theme, lines, boxWidth, clientBoxHeight)
	}
	// Beside cards, the boxes align with the first and the last node.
	top, bottom := 0, h-clientBoxHeight
	if d.cards && d.shown > 2 {
		top = messageTopRows - 1
		bottom = min(bottom, messageTopRows+(d.shown-1)*d.pitch)
	}
	boxes := make([]string, h)
	copy(boxes[top:], box("producer", d.describeProducer()))
	copy(boxes[bottom:], box("consumer", d.describeConsumer()))
	lineWidth := d.clients - boxWidth
	return component.JoinHorizontal([]int{boxWidth, lineWidth}, boxes, d.clientLines(top+2, bottom+1, lineWidth))
}

// clientLines draws the lines from the producer's row to the hub, and from the hub to the consumer's row, in w
// cells. It draws nothing while no leader accepts clients.
func (d messageDrawing) clientLines(producerRow, consumerRow, w int) []string {
	hub := d.hub()
	if hub < 0 || d.nodeAt(hub).Down || d.nodeAt(hub).AwaitsFollowers {
		return nil
	}
	hubRow := messageTopRows + hub*d.pitch + d.mainRow()
	first, last := min(producerRow, hubRow), max(consumerRow, hubRow)
	leftWidth := (w - 1) / 2
	out := make([]string, last+1)
	for y := first; y <= last; y++ {
		left, right := "", ""
		switch y {
		case producerRow:
			left = strings.Repeat(d.glyphs.line, leftWidth)
		case consumerRow:
			left = d.glyphs.left + strings.Repeat(d.glyphs.line, leftWidth-1)
		}
		if y == hubRow {
			right = strings.Repeat(d.glyphs.line, w-leftWidth-2) + d.glyphs.right
		}
		junction := d.junction(y > first, y < last, left != "", right != "")
		out[y] = d.theme.Paint(style.Good, component.Fill(left, leftWidth)+junction+right)
	}
	return out
}

// junction returns the symbol that joins lines in the given directions. At least one direction must be vertical.
func (d messageDrawing) junction(up, down, left, right bool) string {
	byArms := []rune("│┤├┼")
	switch {
	case d.theme.ASCII:
		byArms = []rune("|+++")
	case !up:
		byArms = []rune("│╮╭┬")
	case !down:
		byArms = []rune("│╯╰┴")
	}
	i := 0
	if left {
		i++
	}
	if right {
		i += 2
	}
	return string(byArms[i])
}

// nodeColumn draws every node with its role and the lesson's note.
func (d messageDrawing) nodeColumn() []string {
	out := make([]string, d.shown*d.pitch)
	for i := range d.shown {
		n := d.displayedNode(i)
		title := d.name(n) + " " + d.role(n)
		note := d.theme.Paint(style.Dim, component.Clean(d.nodeAt(i).Note))
		if n.ID == d.message.Chosen {
			note = d.theme.Paint(style.Focus, "about to be killed")
		}
		rows := []string{title, "   " + note}
		switch {
		case d.cards:
			box := component.Box{Title: strings.TrimPrefix(title, " "), Pad: true}
			_, box.Alarm = page.StateStyle(d.theme, n.State)
			rows = box.Render(d.theme, []string{note}, d.nodes, cardHeight)
		case d.pitch == 1:
			rows = []string{component.Fill(title, messageNameWidth) + note}
		}
		for row, text := range rows {
			out[i*d.pitch+row] = component.Cut(text, d.nodes, d.theme.Glyphs.Ellipsis)
		}
	}
	return out
}

// displayedNode returns node i with the role that the lesson has observed, so that the picture agrees with the
// lesson's text.
func (d messageDrawing) displayedNode(i int) *data.Node {
	n := &data.Node{ID: d.snap.Nodes[i].ID, State: data.StateInSync}
	switch {
	case d.nodeAt(i).Down && d.snap.Nodes[i].State == data.StateStarting:
		n.State = data.StateStarting
	case d.nodeAt(i).Down:
		n.State = data.StateDown
	case n.ID == d.message.Leader:
		n.State = data.StateLeader
	case d.message.Leader == "":
		n.State = data.StateElecting
	}
	return n
}

// linkColumn draws the links from the hub to the other nodes.
func (d messageDrawing) linkColumn() []string {
	hub := d.hub()
	const minArm = 5
	armWidth := d.links - 2
	if hub < 0 || d.shown < 2 || armWidth < minArm {
		return nil
	}
	states := make([]linkState, d.shown)
	for i := range states {
		if i != hub && !d.nodeAt(i).Down && !d.nodeAt(hub).Down {
			states[i] = linkUp
		}
	}

	out := make([]string, d.mainRow())
	for y := range (d.shown-1)*d.pitch + 1 {
		node, offset := y/d.pitch, y%d.pitch
		best := slices.Max(d.linksThroughRow(states, hub, y))
		arm := component.Fill("", armWidth)
		if offset == 0 && node == hub {
			arm = d.theme.Paint(style.Dim, strings.Repeat(d.lineGlyph(best), armWidth))
		} else if offset == 0 {
			arm = d.heldArm(d.nodeAt(hub), d.nodeAt(node), states[node], armWidth)
		}
		out = append(out, arm+d.theme.Paint(style.Dim, d.uprightGlyph(node, offset, best)))
	}
	return out
}

// heldArm draws the end of a link at a follower in w cells, which must be at least 5. A mark shows that the lesson
// holds the link. A or the follower's reply waits before the mark.
func (d messageDrawing) heldArm(leader, follower lesson.MessageNode, state linkState, w int) string {
	line := func(n int) string { return d.theme.Paint(style.Dim, strings.Repeat(d.lineGlyph(state), n)) }
	if state != linkUp {
		return line(w)
	}
	mark := d.theme.Paint(style.Accent, d.theme.Glyphs.Paused)
	recordsHeld := slices.Contains(d.message.Held, lesson.Link{From: leader.ID, To: follower.ID})
	repliesHeld := slices.Contains(d.message.Held, lesson.Link{From: follower.ID, To: leader.ID})
	held := ""
	switch {
	case recordsHeld && leader.HasMessage && !follower.HasMessage:
		held = mark + d.token(style.GoodBadge, "A")
	case recordsHeld:
		held = mark
	case repliesHeld && follower.HasMessage:
		held = d.theme.Paint(style.Good, d.theme.Glyphs.OK) + mark
	case repliesHeld:
		held = mark
	}
	free := w - 1 - component.Width(held)
	return d.theme.Paint(style.Dim, d.glyphs.left) + line(free/2) + held + line(free-free/2)
}

// logColumn draws each log as a bar that ends with its last record: the older records, A, and the acknowledgement.
func (d messageDrawing) logColumn() []string {
	out := make([]string, d.shown*d.pitch)
	for i := range d.shown {
		n := d.nodeAt(i)
		var names []string
		if n.HasMessage {
			names = append(names, "A")
		}
		if n.HasAcknowledgement {
			names = append(names, "ack")
		}
		copy(out[i*d.pitch:], d.logBar(names, n.Down))
	}
	return out
}

// logBar returns the rows of a log that has the named records after its older ones.
func (d messageDrawing) logBar(names []string, down bool) []string {
	role, badge := style.Good, style.GoodBadge
	if down {
		role, badge = style.Dim, style.Dim
	}
	if !d.cards {
		const olderRecords = 2
		bar := d.theme.Paint(style.Dim, strings.Repeat(d.glyphs.small[cellOnDisk]+" ", olderRecords))
		for _, name := range names {
			bar += d.token(badge, name)
		}
		return []string{bar}
	}

	const boxWidth, maxOlderRecords = 7, 5
	olderRecords := min(maxOlderRecords, max(0, d.log-2*boxWidth-1)/(cellWidth+1))
	rows := make([]string, cardHeight)
	for y := range rows {
		rows[y] = d.theme.Paint(style.Dim, strings.Repeat(d.glyphs.large[cellOnDisk][y]+" ", olderRecords))
	}
	for _, name := range names {
		label := d.theme.Paint(badge, component.Pad(component.PadLeft(name, (boxWidth-1+len(name))/2), boxWidth-2))
		for y, row := range (component.Box{Alarm: role}).Render(d.theme, []string{label}, boxWidth, cardHeight) {
			rows[y] += row
		}
	}
	return rows
}

// legendRow explains the symbols, and counts the disks that have A.
func (d messageDrawing) legendRow() string {
	disks, down := 0, 0
	for _, n := range d.message.Nodes {
		if n.HasMessage {
			disks++
		}
		if n.HasMessage && n.Down {
			down++
		}
	}
	count := fmt.Sprintf("A is on %d of %s", disks, textfmt.Count(len(d.message.Nodes), "disk"))
	if down > 0 {
		count += fmt.Sprintf(" (%d down)", down)
	}
	count = d.theme.Paint(style.Strong, count) + " "
	held := " " + d.theme.Paint(style.Accent, d.theme.Glyphs.Paused) + d.theme.Paint(style.Dim, " held by the lesson")
	reply := "  " + d.theme.Paint(style.Good, d.theme.Glyphs.OK) + d.theme.Paint(style.Dim, " reply")
	older := d.theme.Paint(style.Dim, "  "+d.glyphs.small[cellOnDisk]+" older records")
	return component.FitSpread(d.zooKeeperLeft(),
		[2]string{held + reply + older, count},
		[2]string{held + reply, count},
		[2]string{held, count},
		[2]string{"", count})
}

// addMessageStep names the step at which the lesson about one message waits.
func (c *caption) addMessageStep() {
	l := c.snap.Lesson
	text := "The lesson follows one message, A."
	if l.Step >= 0 && l.Step < len(l.Steps) && l.Steps[l.Step].Story != "" {
		text += " " + l.Steps[l.Step].Title + "."
	}
	c.add(style.Text, text)
}
