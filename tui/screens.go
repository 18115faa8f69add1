package tui

import (
	"baton/tui/page"
	"baton/tui/page/audit"
	"baton/tui/page/blocks"
	"baton/tui/page/clients"
	"baton/tui/page/election"
	"baton/tui/page/failovers"
	"baton/tui/page/lesson"
	"baton/tui/page/logs"
	"baton/tui/page/manual"
	"baton/tui/page/overview"
	"baton/tui/page/policy"
	"baton/tui/page/queue"
	"baton/tui/page/replication"
	"baton/tui/page/topics"
	"baton/tui/page/transactions"
)

// screens is the registry of all screens, in the order of their number keys. The first is the home
// screen. Append new screens at the end, because hints and the README mention these numbers.
var screens = []page.Screen{
	overview.Screen,
	election.Screen,
	replication.Screen,
	logs.Screen,
	failovers.Screen,
	queue.Screen,
	lesson.Screen,
	clients.Screen,
	topics.Screen,
	queue.SchedulesScreen,
	queue.SubscriptionsScreen,
	transactions.Screen,
	blocks.Screen,
	audit.Screen,
	policy.Screen,
	manual.Screen,
}
