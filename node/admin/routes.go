package admin

import (
	"fmt"
	"net/http"

	"baton/node/admin/activemq"
	"baton/node/admin/adminapi"
	"baton/node/auth"
)

// route is an endpoint and the role that it requires. Routes that require at most auth.View neither
// reveal message content nor change anything.
type route struct {
	verb    string // operation name in the audit log
	pattern string // http.ServeMux pattern
	role    auth.Role
	do      http.HandlerFunc
}

func (s *Server) routes() []route {
	watch := activemq.Source{
		Status:        func() adminapi.Status { return s.cfg.Node.Status() },
		Queues:        func() []adminapi.Queue { return s.cfg.Node.Queues() },
		Subscriptions: func() ([]adminapi.Subscription, error) { return s.cfg.Operator.Subscriptions() },
	}
	return []route{
		{"health", "GET /healthz", auth.NoRole, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") }},
		{"ready", "GET /readyz", auth.NoRole, s.ready},
		{"leader", "GET /leaderz", auth.NoRole, s.leads},
		{"identity", "GET /v1/identity", auth.NoRole, s.identity}, // nodes use it to detect duplicate IDs

		{"status", "GET /v1/status", auth.View, s.status},
		{"queues", "GET /v1/queues", auth.View, s.queues},
		{"passage", "GET /v1/passage", auth.View, s.passage},
		{"events", "GET /v1/events", auth.View, s.events},
		{"metrics", "GET /metrics", auth.View, s.cfg.Metrics.ServeHTTP},
		{"clients", "GET /v1/clients", auth.View, s.clients},
		{"subscriptions", "GET /v1/subscriptions", auth.View, s.subscriptions},
		{"schedules", "GET /v1/schedules", auth.View, s.schedules}, // bodies require auth.Operate; the handler checks that
		{"transactions", "GET /v1/transactions", auth.View, s.transactions},

		{"queues", "GET /admin/xml/queues.jsp", auth.View, watch.QueuePage},
		{"topics", "GET /admin/xml/topics.jsp", auth.View, watch.TopicPage},
		{"subscribers", "GET /admin/xml/subscribers.jsp", auth.View, watch.SubscriberPage},
		{"jolokia", "GET /api/jolokia", auth.View, watch.Jolokia},
		{"jolokia", "GET /api/jolokia/{path...}", auth.View, watch.Jolokia},
		{"jolokia", "POST /api/jolokia", auth.View, watch.Jolokia}, // Jolokia uses POST for reads too
		{"jolokia", "POST /api/jolokia/{path...}", auth.View, watch.Jolokia},

		{"audit", "GET /v1/audit", auth.Operate, s.changes},
		{"log", "GET /v1/log", auth.Operate, s.log},
		{"browse", "GET /v1/queues/{queue}/messages", auth.Operate, s.browse},
		{"publish", "POST /v1/queues/{queue}/messages", auth.Operate, s.publish},
		{"purge", "POST /v1/queues/{queue}/purge", auth.Operate, s.purge},
		{"move", "POST /v1/queues/{queue}/move", auth.Operate, s.move},
		{"pause", "POST /v1/queues/{queue}/pause", auth.Operate, s.pause(true)},
		{"resume", "POST /v1/queues/{queue}/resume", auth.Operate, s.pause(false)},
		{"disconnect", "DELETE /v1/clients/{id}", auth.Operate, s.disconnect},
		{"unschedule", "DELETE /v1/schedules", auth.Operate, s.removeSchedules},
		{"commit", "POST /v1/transactions/{id}/commit", auth.Operate, s.decide(true)},
		{"rollback", "POST /v1/transactions/{id}/rollback", auth.Operate, s.decide(false)},
		{"transfer", "POST /v1/transfer", auth.Operate, s.transfer},

		{"backup", "GET /v1/backup", auth.Admin, s.backup}, // contains all messages
		{"delete queue", "DELETE /v1/queues/{queue}", auth.Admin, s.deleteQueue},
		{"unsubscribe", "DELETE /v1/subscriptions/{client}/{name}", auth.Admin, s.unsubscribe},
		{"skip", "POST /v1/skip", auth.Admin, s.skip},
		{"members", "POST /v1/members", auth.Admin, s.changeMembers},
		{"shutdown", "POST /v1/shutdown", auth.Admin, s.shutdown},
	}
}
