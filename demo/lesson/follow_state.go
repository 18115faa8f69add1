package lesson

import (
	"cmp"
	"slices"
	"strings"

	"baton/node/adminapi"
	"baton/repl/quorum"
)

// Actions of the lesson that follows one message. Their target is the result of [FormatLinks]. The
// [Environment] first holds exactly those links, and releases all others.
const (
	VerbHold        = "hold"        // only change the held links
	VerbSend        = "send"        // send A to the leader, always with the same deduplication ID
	VerbSubscribe   = "subscribe"   // connect a consumer to the leader
	VerbAcknowledge = "acknowledge" // acknowledge the latest delivery of A
)

// FormatLinks encodes links as the target of an action.
func FormatLinks(links []Link) string {
	var fields []string
	for _, l := range links {
		fields = append(fields, l.From+">"+l.To)
	}
	return strings.Join(fields, " ")
}

// ParseLinks decodes the result of [FormatLinks].
func ParseLinks(target string) []Link {
	var links []Link
	for field := range strings.FieldsSeq(target) {
		from, to, _ := strings.Cut(field, ">")
		links = append(links, Link{from, to})
	}
	return links
}

// ClientRecord is what the producer and the consumer of message A have done and received.
type ClientRecord struct {
	Sends         int
	SendEpoch     uint64 // epoch of the leader that got the latest send
	Receipt       bool
	Deliveries    int
	DeliveryEpoch uint64 // epoch of the leader that made the latest delivery
	AckedBefore   uint64 // that leader's count of acknowledged messages before the delivery
	Acknowledged  bool   // the consumer has a receipt for its acknowledgement
}

// Append identifies a log record by the epoch in which a leader appended it, and by its first byte.
type Append struct{ Epoch, Position uint64 }

// MessageState is the observed state of the lesson that follows one message.
type MessageState struct {
	ClientRecord
	Appends []Append // the records of A; there is a second one if A was lost and sent again
	Held    []Link
	Exited  []string // nodes that have exited so far, oldest first
}

// isOnDisk reports whether the flushed part of a node's log contains the record.
func (a Append) isOnDisk(s *adminapi.Status) bool {
	var epoch uint64
	for _, e := range s.Epochs {
		if e.Start <= a.Position {
			epoch = e.Epoch
		}
	}
	return epoch == a.Epoch && s.Positions.Flush > a.Position
}

// HasMessage reports whether the latest status of a node shows A on its disk.
func (s *State) HasMessage(id string) bool {
	node := s.Node(id)
	return slices.ContainsFunc(s.Message.Appends, func(a Append) bool { return a.isOnDisk(&node.Status) })
}

// Elected returns the running leader of the highest epoch, even if it does not serve clients yet. Its ID is
// empty if there is none.
func (s *State) Elected() Node {
	var leader Node
	for _, n := range s.Nodes {
		if n.Up && n.Status.Role == adminapi.RoleLeader && n.Status.Epoch > leader.Status.Epoch {
			leader = n
		}
	}
	return leader
}

// splitByMessage returns the running followers of the elected leader that have A, and those that do not.
func (s *State) splitByMessage() (with, without []string) {
	leader := s.Elected().ID
	for _, n := range s.Nodes {
		switch {
		case !n.Up || n.ID == leader:
		case s.HasMessage(n.ID):
			with = append(with, n.ID)
		default:
			without = append(without, n.ID)
		}
	}
	return with, without
}

// majority returns the number of nodes in a quorum.
func (s *State) majority() int { return quorum.Size(len(s.Nodes)) }

// isOnMajority reports whether the leader and enough running followers have A to form a quorum.
func (s *State) isOnMajority() bool {
	with, _ := s.splitByMessage()
	return s.HasMessage(s.Elected().ID) && 1+len(with) >= s.majority()
}

// isAcknowledged reports whether the cluster has committed the acknowledgement of A. The leader's counter
// also shows an acknowledgement whose receipt was lost in a kill.
func (s *State) isAcknowledged() bool {
	m := &s.Message
	return m.Acknowledged || (m.Deliveries > 0 && s.Elected().Status.Counters.Acked > m.AckedBefore)
}

// logsAreEqual reports whether the leader serves clients, and all running nodes have flushed its whole log.
func (s *State) logsAreEqual() bool {
	leader := s.Elected().Status
	differs := func(n Node) bool {
		return n.Up && (n.Status.Epoch != leader.Epoch || n.Status.Storage.End != leader.Storage.End ||
			n.Status.Positions.Flush != leader.Positions.Append)
	}
	return leader.Role == adminapi.RoleLeader && leader.Positions.Commit == leader.Positions.Append &&
		leader.State == adminapi.StateServing && !slices.ContainsFunc(s.Nodes, differs)
}

// isHeld reports whether the lesson holds the data from one node to another.
func (s *State) isHeld(from, to string) bool { return slices.Contains(s.Message.Held, Link{from, to}) }

// awaitsFollowers reports whether the leader is a new one that is cut off from all its followers.
func (s *State) awaitsFollowers() bool {
	leader := s.Elected().ID
	return slices.ContainsFunc(s.Message.Held, func(l Link) bool { return l.From == leader && s.isHeld(l.To, leader) })
}

// nextHolders returns the followers that have A, and as many others as a majority needs. It prefers the
// followers that joined ZooKeeper last. They lose every tie, so they can win only with a longer log.
func (s *State) nextHolders() []string {
	with, without := s.splitByMessage()
	slices.SortStableFunc(without, func(a, b string) int {
		return cmp.Compare(s.Node(b).Status.ZooKeeper.Eid, s.Node(a).Status.ZooKeeper.Eid)
	})
	missing := min(max(0, s.majority()-1-len(with)), len(without))
	holders := append(with, without[:missing]...)
	slices.Sort(holders)
	return holders
}

// holdsExcept returns the links to hold so that only the given followers receive the leader's log. If
// holdReplies is true, the leader does not get their replies. The links between the followers are always held,
// so that the winner of an election waits, and the logs stay as they were.
func (s *State) holdsExcept(receivers []string, holdReplies bool) []Link {
	leader := s.Elected().ID
	var links []Link
	for _, from := range s.Nodes {
		for _, to := range s.Nodes {
			held := from.ID != to.ID
			switch leader {
			case from.ID:
				held = held && !slices.Contains(receivers, to.ID)
			case to.ID:
				held = holdReplies && slices.Contains(receivers, from.ID)
			}
			if held {
				links = append(links, Link{from.ID, to.ID})
			}
		}
	}
	return links
}

// move is the step that one key press releases.
type move uint8

const (
	moveSend move = iota
	moveReplicate
	moveConfirm
	moveDeliver
	moveAcknowledge
	moveRelease // release all links at the end of a round
	moveCatchUp // release all links after an election
	moveResend
	moveRestart
)

// plan returns the moves that remain until A is acknowledged and no link is held. It depends only on the
// observed state, so it also holds after a kill in the middle of a move.
func (s *State) plan() []move {
	var moves []move
	m := &s.Message
	epoch := s.Elected().Status.Epoch
	held := len(m.Held) > 0
	if s.awaitsFollowers() {
		moves = append(moves, moveCatchUp)
		held = false
	}

	needsCopies := held && !s.isOnMajority() && !s.isAcknowledged()
	switch {
	case m.Sends == 0:
		moves = append(moves, moveSend, moveReplicate, moveConfirm)
		held = true
	case !m.Receipt && m.SendEpoch != epoch:
		moves = append(moves, moveResend)
	case !m.Receipt && needsCopies:
		moves = append(moves, moveReplicate, moveConfirm)
	case !m.Receipt:
		moves = append(moves, moveConfirm)
	case needsCopies: // the acknowledgement needs a majority too
		moves = append(moves, moveReplicate)
	}

	if !s.isAcknowledged() {
		if m.DeliveryEpoch != epoch {
			moves = append(moves, moveDeliver)
		}
		moves = append(moves, moveAcknowledge)
	}
	if held {
		moves = append(moves, moveRelease)
	}
	return moves
}

// fate is the outcome for A after a kill.
type fate uint8

const (
	fateSendable       fate = iota // A was not sent yet, and a new leader accepts it
	fateGone                       // no running node has A
	fateConfirmable                // A has no receipt yet, and the same leader can still confirm it
	fateSurvives                   // the next leader has A, and has not delivered it yet
	fateRedelivered                // the consumer receives A a second time
	fateNotRedelivered             // the consumer has received A, and does not receive it again
)

// forecast is the expected result of a kill.
type forecast struct {
	fate fate
	// leaders lists the nodes that can lead after the kill, and losers the other running nodes.
	leaders, losers []string
}

// forecastKill returns the expected result of the kill of a node in this state.
func (s *State) forecastKill(node string) forecast {
	m := &s.Message
	leader := s.Elected().ID
	with, without := s.splitByMessage()
	if node != leader {
		losers := slices.DeleteFunc(slices.Concat(with, without), func(id string) bool { return id == node })
		f := forecast{fate: fateConfirmable, leaders: []string{leader}, losers: losers}
		if m.Deliveries > 0 {
			f.fate = fateNotRedelivered
		} else if m.Receipt {
			f.fate = fateSurvives
		}
		return f
	}

	switch {
	case m.Sends == 0:
		return forecast{fate: fateSendable, leaders: without}
	case len(with) == 0:
		return forecast{fate: fateGone, leaders: without}
	case s.isAcknowledged():
		return forecast{fateNotRedelivered, with, without}
	case m.Deliveries > 0:
		return forecast{fateRedelivered, with, without}
	}
	return forecast{fateSurvives, with, without}
}
