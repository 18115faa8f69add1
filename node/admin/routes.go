package admin

import (
	"fmt"
	"net/http"
	"strings"

	"baton/node/auth"
)

// route is an endpoint and the role that it requires. Routes that are open to auth.View are
// read-only and do not reveal message content.
type route struct {
	verb    string // operation name in the audit log
	pattern string // http.ServeMux pattern
	role    auth.Role
	handler http.HandlerFunc
}

// changesState reports whether requests to the route can change the node or the cluster.
func (rt route) changesState() bool {
	return rt.role > auth.View && !strings.HasPrefix(rt.pattern, "GET ")
}

// logRoute is the route of the node's log, which every console polls.
const logRoute = "GET /v1/log"

// routes returns all endpoints, grouped by the role that they require.
func (s *Server) routes() []route {
	return []route{
		{"health", "GET /healthz", auth.NoRole, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") }},
		{"ready", "GET /readyz", auth.NoRole, s.handleReadyCheck},
		{"leader", "GET /leaderz", auth.NoRole, s.handleLeaderCheck},
		{"identity", "GET /v1/identity", auth.NoRole, s.handleIdentity}, // nodes use this route to detect duplicate IDs

		{"status", "GET /v1/status", auth.View, s.handleStatus},
		{"election", "GET /v1/election", auth.View, s.handleElection},
		{"election", "GET /v1/election/other-znodes", auth.View, inOwnLane(s.handleOtherZnodes)},
		{"preview recovery", "POST /v1/recovery/preview", auth.View, inOwnLane(s.recoveryHandler(previewRecovery))},
		{"queues", "GET /v1/queues", auth.View, inOwnLane(s.handleQueues)},
		{"topics", "GET /v1/topics", auth.View, inOwnLane(s.handleTopics)},
		{"record times", "GET /v1/record-times", auth.View, s.handleRecordTimes},
		{"events", "GET /v1/events", auth.View, s.handleEvents},
		{"service periods", "GET /v1/service-periods", auth.View, func(w http.ResponseWriter, _ *http.Request) {
			writeJSON(w, s.cfg.ServicePeriods())
		}},
		{"history", "GET /v1/history", auth.View, inOwnLane(s.handleHistory)},
		{"metrics", "GET /metrics", auth.View, inOwnLane(s.cfg.Metrics.ServeHTTP)},
		{"clients", "GET /v1/clients", auth.View, inOwnLane(withQueue(s.handleClients))},
		{"clients", "GET /v1/clients/changes", auth.View, inOwnLane(s.handleClientChanges)},
		{"blocks", "GET /v1/blocks", auth.View, inOwnLane(s.handleBlocks)},
		{"subscriptions", "GET /v1/subscriptions", auth.View, inOwnLane(s.handleSubscriptions)},
		{"schedules", "GET /v1/schedules", auth.View, inOwnLane(withQueue(s.handleSchedules))}, // bodies require auth.Operate
		{"revocations", "GET /v1/revocations", auth.View, s.handleRevocations},
		{"transactions", "GET /v1/transactions", auth.View, inOwnLane(s.handleTransactions)},

		{"audit", "GET /v1/audit", auth.Operate, inOwnLane(s.handleAudit)},
		{"config", "GET /v1/config", auth.Operate, func(w http.ResponseWriter, _ *http.Request) {
			writeJSON(w, s.cfg.Settings())
		}},
		{"policy", "GET /v1/queues/{queue}/policy", auth.Operate, withQueue(s.handleQueuePolicy)},
		{"log", logRoute, auth.Operate, inOwnLane(s.handleLog)},
		{"browse", "GET /v1/queues/{queue}/messages", auth.Operate, inOwnLane(withQueue(s.handleBrowse))},
		{"export", "POST /v1/queues/{queue}/export", auth.Operate, withQueue(s.handleExport)},
		{"publish", "POST /v1/queues/{queue}/messages", auth.Operate, withQueue(s.handlePublish)},
		{"purge", "POST /v1/queues/{queue}/purge", auth.Operate, withQueue(s.handlePurge)},
		{"purge queues", "POST /v1/queue-sets/purge", auth.Operate, s.handlePurgeQueues},
		{"move", "POST /v1/queues/{queue}/move", auth.Operate, withQueue(s.handleMove)},
		{"pause", "POST /v1/queues/{queue}/pause", auth.Operate, s.pauseHandler(true)},
		{"resume", "POST /v1/queues/{queue}/resume", auth.Operate, s.pauseHandler(false)},
		{"disconnect", "DELETE /v1/clients/{id}", auth.Operate, s.handleDisconnect},
		{"unblock", "DELETE /v1/blocks/{id}", auth.Operate, s.handleUnblock},
		{"unschedule", "DELETE /v1/schedules", auth.Operate, withQueue(s.handleRemoveSchedules)},
		{"unschedule", "POST /v1/schedule-sets/delete", auth.Operate, s.handleDeleteScheduleSet},
		{"commit", "POST /v1/transactions/{id}/commit", auth.Operate, s.resolveHandler(commitTransaction)},
		{"rollback", "POST /v1/transactions/{id}/rollback", auth.Operate, s.resolveHandler(rollBackTransaction)},
		{"transfer", "POST /v1/transfer", auth.Operate, s.handleTransfer},

		{"backup", "GET /v1/backup", auth.Admin, s.handleBackup}, // a backup contains all messages
		{"profile", "GET /debug/pprof/{name...}", auth.Admin, s.handleProfile},
		{"delete queue", "DELETE /v1/queues/{queue}", auth.Admin, withQueue(s.handleDeleteQueue)},
		{"delete queues", "POST /v1/queue-sets/delete", auth.Admin, s.handleDeleteQueues},
		{"unsubscribe", "DELETE /v1/subscriptions/{client}/{name}", auth.Admin, s.handleUnsubscribe},
		{"skip", "POST /v1/skip", auth.Admin, s.handleSkip},
		{"recover", "POST /v1/recovery", auth.Admin, s.recoveryHandler(applyRecovery)},
		{"mark election", "POST /v1/election/requested", auth.Admin, s.handleMarkRequested},
		{"mark faults", "POST /v1/faults/requested", auth.Admin, s.handleMarkFaults},
		{"members", "POST /v1/members", auth.Admin, s.handleChangeMembers},
		{"revoke", revokeRoute, auth.Admin, s.handleRevoke},
		{"claim node ID", "POST /v1/identity/claims", auth.Admin, s.handleClaim},
		{"reserve stop", "POST /v1/stop-reservations", auth.Admin, s.handleReserveStop},
		{"shutdown", "POST /v1/shutdown", auth.Admin, s.handleShutdown},
		{"restart", "POST /v1/restart", auth.Admin, s.handleRestart},
		{"kill", "POST /v1/kill", auth.Admin, s.handleKill},
	}
}
