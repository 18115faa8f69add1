package page

import (
	"cmp"
	"strconv"
	"strings"

	"baton/node/broker/destination"
	"baton/node/health"
	"baton/node/pkg/escape"
	"baton/tui/style"
)

// SeverityRole returns the color role for a problem's severity.
func SeverityRole(s health.Severity) style.Role {
	if s == health.Critical {
		return style.Bad
	}
	return style.Warn
}

// ProblemLink returns the link to the view that shows the cause of a problem.
func (c *Context) ProblemLink(p *health.Problem) Link {
	l := Link{Screen: "election", Item: escape.Name(p.Name), Label: "cause and remedy", Problem: p}
	causedByConsumer := p.Kind == health.ConsumerStalled || p.Kind == health.TopicBlocked
	switch {
	case causedByConsumer && p.Client != "" && c.Queues != nil:
		l.Screen = ClientsScreen
		l.Item = escape.Name(cmp.Or(p.Remote, p.Client))
	case p.Kind == health.DeadLettering && p.Origin != "":
		l.Screen = QueueScreen
		l.View = "dlq"
		l.Group = escape.Name(destination.FormatQueue(p.Origin))
	case p.Kind == health.FollowerLagging:
		l.Screen = "replication"
	case p.Kind == health.RepeatedElections:
		l.Screen = "failovers"
	case p.Object == health.OnQueue, p.Kind == health.QueueAlarm:
		l.Screen = QueueScreen
	case p.Kind == health.ClientsBlocked:
		l.Screen = BlocksScreen
		l.Item = strconv.FormatUint(p.Block, 10)
	case p.Object == health.OnClient:
		l.Screen = ClientsScreen
		l.Item = "" // the client is usually not connected
	case p.Object == health.OnTopic:
		l.Screen = TopicsScreen
	case p.Object == health.OnTransaction:
		l.Screen = TransactionsScreen
	case p.Object == health.OnNode:
		l.Screen = LogsScreen
		l.Details = true
	}
	return l
}

// ProblemCommand returns the shell command for a problem's remedy, with the flags that select
// this cluster. It returns "" if the problem has no command.
func (c *Context) ProblemCommand(p *health.Problem) string {
	offline := p.Kind == health.CertificateExpiry // baton cert issue needs no cluster
	needsCluster := strings.HasPrefix(p.Command, "baton ") && !offline
	flags := c.clusterFlags()
	if flags == "" || !needsCluster {
		return p.Command
	}
	// The flags must precede a "--", unless that is part of a quoted argument.
	beforeDashes, afterDashes, found := strings.Cut(p.Command, " -- ")
	if found && !strings.Contains(beforeDashes, "'") {
		return beforeDashes + " " + flags + " -- " + afterDashes
	}
	return p.Command + " " + flags
}

// clusterFlags returns the flags that select the displayed cluster on the command line.
func (c *Context) clusterFlags() string {
	if c.Live != nil && c.Live.OfLessonCluster() {
		return c.Live.Lesson.ClusterFlags
	}
	return c.CommandFlags
}
