package page

import (
	"cmp"
	"strings"

	"baton/node/adminapi/problem"
	"baton/node/pkg/escape"
	"baton/tui/style"
)

// SeverityRole returns the color role for a problem's severity.
func SeverityRole(s problem.Severity) style.Role {
	if s == problem.Critical {
		return style.Bad
	}
	return style.Warn
}

// ProblemLink returns the link to the view that shows the cause of a problem.
func (c *Context) ProblemLink(p *problem.Problem) Link {
	l := Link{Screen: "election", Item: escape.Name(p.Name), Label: "cause and remedy", Problem: p}
	switch {
	case p.Client != "" && c.Queues != nil && (p.Kind == problem.ConsumerStalled || p.Kind == problem.TopicBlocked):
		l.Screen, l.Item = ClientsScreen, escape.Name(cmp.Or(p.Remote, p.Client))
	case p.Kind == problem.DeadLettering && p.Origin != "":
		l.Screen, l.View, l.Group = QueueScreen, "dlq", escape.Name(p.Origin)
	case p.Kind == problem.FollowerLagging:
		l.Screen = "replication"
	case p.Kind == problem.RepeatedElections:
		l.Screen = "failovers"
	case p.Object == problem.OnQueue, p.Kind == problem.QueueAlarm:
		l.Screen = QueueScreen
	case p.Object == problem.OnClient:
		l.Screen, l.Item = ClientsScreen, "" // the client is usually not connected
	case p.Object == problem.OnTopic:
		l.Screen = TopicsScreen
	case p.Object == problem.OnTransaction:
		l.Screen, l.View = QueueScreen, "transaction"
	case p.Object == problem.OnNode:
		l.Screen, l.Details = LogsScreen, true
	}
	return l
}

// ProblemCommand returns the shell command for a problem's next action, with the flags that select
// this cluster. It returns "" if the problem has no command.
func (c *Context) ProblemCommand(p *problem.Problem) string {
	if c.CommandFlags == "" || !strings.HasPrefix(p.Command, "baton ") || p.Kind == problem.CertificateExpiry { // baton cert issue works offline
		return p.Command
	}
	if verb, args, ok := strings.Cut(p.Command, " -- "); ok && !strings.Contains(verb, "'") {
		return verb + " " + c.CommandFlags + " -- " + args
	}
	return p.Command + " " + c.CommandFlags
}
