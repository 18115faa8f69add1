package adminapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Condition is how a cluster fares.
type Condition string

// Conditions. With the first three a leader serves, with the others nobody does.
const (
	Healthy   Condition = "healthy"    // all that should follow it in sync
	NoSession Condition = "no session" // so they do, but somebody has lost ZooKeeper
	Degraded  Condition = "degraded"   // a replica is missing or behind, or a queue is over its threshold
	Promoting Condition = "promoting"  // a leader is elected, and waits for its quorum
	LeftAlone Condition = "no quorum"  // a leader is there, and lacks followers
	NoLeader  Condition = "no leader"
)

// Serves says that clients can send and receive.
func (c Condition) Serves() bool { return c == Healthy || c == NoSession || c == Degraded }

// Answer is what became of asking a node that should be there.
type Answer struct {
	Node    string
	Status  *Status // nil if it did not answer
	Silence string  // why it did not: "is down"
	Excused bool    // it is away on purpose, which is not held against the cluster
}

// Health is a verdict on a cluster.
type Health struct {
	Condition Condition
	Reason    string  // all that is wrong, "" if healthy
	Leader    *Status // of the newest epoch, nil if there is none
}

// Judge says how a cluster fares. Without a leader that serves nobody can send;
// without all replicas in sync the next failure may stop the cluster; and who has lost
// ZooKeeper takes part in no election. members are those that the cluster counts, none
// if that is not known: whoever is not among them, and was refused or waits, is left out.
func Judge(members []string, nodes []Answer) Health {
	h := Health{Condition: NoLeader}
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n Answer) bool {
		return len(members) > 0 && !slices.Contains(members, n.Node) && (n.Status == nil || !n.Status.takesPart())
	})
	for _, n := range nodes {
		if s := n.Status; s != nil && !n.Excused && s.Role == RoleLeader && (h.Leader == nil || s.Epoch > h.Leader.Epoch) {
			h.Leader = s
		}
	}
	l := h.Leader
	switch {
	case l == nil:
		h.Reason = leaderless(nodes)
	case l.Halt != nil:
		h.Reason = l.Node + " leads, " + l.Halt.String()
	case l.State == StatePromoting:
		h.Condition, h.Reason = Promoting, l.Node+" was elected and waits for its quorum"
	case !l.Quorum.OK:
		h.Condition, h.Reason = LeftAlone, fmt.Sprintf("%s leads without a quorum (%d of %d): producers wait", l.Node, l.Quorum.Have, l.Quorum.Size)
	default:
		h.Condition = Healthy
		replicas, sessions := replicas(nodes, l), sessions(nodes, l)
		if alarms := strings.Join(l.Alarms, "; "); alarms != "" {
			replicas = strings.TrimPrefix(replicas+"; "+alarms, "; ")
		}
		if h.Reason = replicas; replicas != "" {
			h.Condition = Degraded
		}
		if sessions != "" && replicas == "" {
			h.Condition, h.Reason = NoSession, sessions
		} else if sessions != "" {
			h.Reason += "; " + sessions
		}
	}
	return h
}

func (s *Status) takesPart() bool {
	return s.Role == RoleLeader || s.Role == RoleFollower || s.Role == RoleLearner
}

// leaderless is why nobody leads, as far as nodes say so, and who says nothing.
func leaderless(nodes []Answer) string {
	why, silent := "no node says that it leads", ""
	for _, n := range nodes {
		switch {
		case n.Excused:
		case n.Status == nil:
			silent += "; " + n.Node + " " + n.Silence
		case n.Status.Reason != "":
			why = n.Status.Reason
		}
	}
	return why + silent
}

// replicas says which of them a leader that serves cannot rely on, "" if it can on all.
func replicas(nodes []Answer, l *Status) string {
	var bad []string
	excused := 0
	for _, n := range nodes {
		if n.Excused {
			excused++
		} else if why := n.fault(l); why != "" {
			bad = append(bad, n.Node+" "+why)
		}
	}
	all := strings.Join(bad, "; ")
	if q := l.Quorum; q.Have+excused < q.Replicas {
		return strings.TrimSuffix(fmt.Sprintf("%d of %d replicas are in sync: %s", q.Have, q.Replicas, all), ": ")
	}
	return all
}

// fault is why a node is no replica to rely on, "" if it is one.
func (n Answer) fault(l *Status) string {
	s := n.Status
	switch {
	case s == nil:
		return n.Silence
	case s.Halt != nil:
		return s.Halt.String()
	case s.Node == l.Node:
		return ""
	case s.Role == RoleLeader:
		return fmt.Sprintf("leads the old epoch %d", s.Epoch)
	case s.Role != RoleFollower:
		return fmt.Sprintf("is %s: %s", s.Role, cmp.Or(s.Reason, s.State))
	case s.Leader != l.Node || s.Epoch != l.Epoch:
		return fmt.Sprintf("follows %s in epoch %d, not %s in epoch %d", cmp.Or(s.Leader, "nobody"), s.Epoch, l.Node, l.Epoch)
	case s.State != StateInSync:
		return "is " + s.State
	}
	for _, f := range l.Followers {
		if f.Node == n.Node && f.State != StateInSync {
			return fmt.Sprintf("is %s as its leader %s sees it", f.State, l.Node)
		}
	}
	return ""
}

// Misfits is what nodes have set in another way than the leader, which shows when one of
// them leads, and which of their files they cannot use. l is nil if nobody leads.
func Misfits(nodes []Answer, l *Status) (list []string) {
	l = cmp.Or(l, &Status{})
	for _, n := range nodes {
		s := n.Status
		if s == nil || n.Excused {
			continue
		}
		if other := Differences(l.Settings, s.Settings); len(other) > 0 {
			list = append(list, fmt.Sprintf("%s has other %s than %s", n.Node, strings.Join(other, " and "), l.Node))
		}
		if m := s.SizeMismatch; m != nil && m.Degraded {
			list = append(list, m.Advice)
		}
		if why := s.Security.Trouble; why != "" {
			list = append(list, n.Node+": "+why)
		}
		if st := s.Storage; st != nil && st.Corruption != "" && s.Role == RoleLeader {
			list = append(list, n.Node+" leads with a corrupt log: "+st.Corruption)
		}
		if u := s.Users; u != nil && u.Trouble != "" {
			list = append(list, n.Node+" goes on with the users that it had: "+u.Trouble)
		}
	}
	return list
}

// sessions says who has lost ZooKeeper, "" if nobody has.
func sessions(nodes []Answer, l *Status) string {
	var lost []string
	others := false // have a session
	for _, n := range nodes {
		switch {
		case n.Excused, n.Status == nil, n.fault(l) != "": // that was said
		case n.Status.ZooKeeper.Connected:
			others = true
		default:
			lost = append(lost, n.Node)
		}
	}
	switch {
	case len(lost) == 0:
		return ""
	case !others:
		return "no node reaches ZooKeeper: no failover is possible"
	case len(lost) == 1 && lost[0] == l.Node:
		return "the leader " + l.Node + " has lost its session in ZooKeeper: it serves, and cannot hand over"
	}
	return strings.Join(lost, " and ") + " cannot vote: no session in ZooKeeper"
}

// Cautions are what an operator has chosen that others may read, and a certificate that
// ends soon.
func (s *Status) Cautions(now time.Time) (list []string) {
	sec := s.Security
	if m := s.SizeMismatch; m != nil && !m.Degraded {
		list = append(list, m.Advice)
	}
	if len(sec.Plain) > 0 {
		list = append(list, fmt.Sprintf("%s takes connections without TLS: --plain %s", s.Node, strings.Join(sec.Plain, ",")))
	}
	if left := sec.Ends.Sub(now); sec.TLS && left < ExpiryWarning {
		list = append(list, fmt.Sprintf("%s's certificate ends in %d days: make a new one with baton cert", s.Node, int((left+12*time.Hour)/(24*time.Hour))))
	}
	return list
}
