package admin

import (
	"fmt"
	"net/http"

	"baton/node/access"
	"baton/node/admin/activemq"
	"baton/node/adminapi"
)

// route is something that can be asked for, and the role that it needs. What needs
// View or nothing is open where there are no users, as it shows no message and
// changes nothing.
type route struct {
	verb    string // in the log
	pattern string // of http.ServeMux
	role    access.Role
	do      http.HandlerFunc
}

func (s *Server) routes() []route {
	watch := activemq.Source{
		Status:        func() adminapi.Status { return s.cfg.Node.Status() },
		Queues:        func() []adminapi.Queue { return s.cfg.Node.Queues() },
		Subscriptions: func() ([]adminapi.Subscription, error) { return s.cfg.Operator.Subscriptions() },
	}
	return []route{
		{"health", "GET /healthz", access.NoRole, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") }},
		{"ready", "GET /readyz", access.NoRole, s.ready},
		{"leader", "GET /leaderz", access.NoRole, s.leads},
		{"identity", "GET /v1/identity", access.NoRole, s.identity}, // nodes ask each other
		{"challenge", "GET " + adminapi.ChallengePath, access.NoRole, s.challenge},

		{"status", "GET /v1/status", access.View, s.status},
		{"queues", "GET /v1/queues", access.View, s.queues},
		{"passage", "GET /v1/passage", access.View, s.passage},
		{"events", "GET /v1/events", access.View, s.events},
		{"metrics", "GET /metrics", access.View, s.cfg.Metrics.ServeHTTP},
		{"clients", "GET /v1/clients", access.View, s.clients},
		{"subscriptions", "GET /v1/subscriptions", access.View, s.subscriptions},
		{"schedules", "GET /v1/schedules", access.View, s.schedules}, // bodies need more, see there
		{"transactions", "GET /v1/transactions", access.View, s.transactions},

		{"queues", "GET /admin/xml/queues.jsp", access.View, watch.QueuePage},
		{"topics", "GET /admin/xml/topics.jsp", access.View, watch.TopicPage},
		{"subscribers", "GET /admin/xml/subscribers.jsp", access.View, watch.SubscriberPage},
		{"jolokia", "GET /api/jolokia", access.View, watch.Jolokia},
		{"jolokia", "GET /api/jolokia/{path...}", access.View, watch.Jolokia},
		{"jolokia", "POST /api/jolokia", access.View, watch.Jolokia}, // reads, too
		{"jolokia", "POST /api/jolokia/{path...}", access.View, watch.Jolokia},

		{"audit", "GET /v1/audit", access.Operate, s.changes},
		{"log", "GET /v1/log", access.Operate, s.log},
		{"browse", "GET /v1/queues/{queue}/messages", access.Operate, s.browse},
		{"publish", "POST /v1/queues/{queue}/messages", access.Operate, s.publish},
		{"purge", "POST /v1/queues/{queue}/purge", access.Operate, s.purge},
		{"move", "POST /v1/queues/{queue}/move", access.Operate, s.move},
		{"pause", "POST /v1/queues/{queue}/pause", access.Operate, s.pause(true)},
		{"resume", "POST /v1/queues/{queue}/resume", access.Operate, s.pause(false)},
		{"disconnect", "DELETE /v1/clients/{id}", access.Operate, s.disconnect},
		{"unschedule", "DELETE /v1/schedules", access.Operate, s.removeSchedules},
		{"commit", "POST /v1/transactions/{id}/commit", access.Operate, s.decide(true)},
		{"rollback", "POST /v1/transactions/{id}/rollback", access.Operate, s.decide(false)},
		{"transfer", "POST /v1/transfer", access.Operate, s.transfer},

		{"backup", "GET /v1/backup", access.Admin, s.backup}, // with all messages
		{"delete queue", "DELETE /v1/queues/{queue}", access.Admin, s.deleteQueue},
		{"unsubscribe", "DELETE /v1/subscriptions/{client}/{name}", access.Admin, s.unsubscribe},
		{"skip", "POST /v1/skip", access.Admin, s.skip},
		{"members", "POST /v1/members", access.Admin, s.changeMembers},
		{"shutdown", "POST /v1/shutdown", access.Admin, s.shutdown},
	}
}
