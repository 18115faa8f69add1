// Package queuecmd implements the commands for messages, queues, clients, subscriptions, schedules
// and transactions.
package queuecmd
