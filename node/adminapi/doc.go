// Package adminapi defines the JSON types of a node's admin HTTP API, and provides a client for it.
// The commands, the console and the demo observe nodes only through this package.
//
// These are the main endpoints. The complete list is in routes.go of package admin.
//
//	GET    /v1/status            Status
//	GET    /v1/queues            []Queue
//	GET    /v1/topics            []Topic
//	GET    /v1/schedules         SchedulePage
//	GET    /v1/clients?queue=Q   []Connection
//	GET    /v1/clients/changes   ConnectionChanges
//	DELETE /v1/clients/ID        disconnect a client
//	POST   /v1/queues/Q/pause    pause delivery from a queue; /resume resumes it
//	GET    /v1/log?after=SEQ     []LogLine, the most recent lines
//	GET    /v1/events?after=SEQ  server-sent events, each an Event in JSON
//	POST   /v1/transfer?to=NODE  transfer leadership to a caught-up follower
//	POST   /v1/stop-reservations ask the leader whether a node may stop
//	POST   /v1/shutdown          stop the node gracefully
//	POST   /v1/restart           stop the node gracefully and start it again
//	POST   /v1/kill?delay=10s    end the node as in a crash, and start it again after the delay
//	GET    /metrics              Prometheus text format
//	GET    /healthz              200 while the process runs
//	GET    /readyz               200 while the node serves clients, or has caught up and its peers can reach it
//	GET    /leaderz              200 while the node serves clients; for load balancers
//
// A client authenticates with a bearer token, a password (HTTP basic authentication) or a
// certificate. The token grants the admin role. The view role can read figures but no messages, the
// operate role can also read and change messages, and the admin role can do everything. Health checks
// and the identity endpoint need no authentication. On a plaintext port without a users file,
// anonymous clients have the view role if the node has a token, and the admin role otherwise.
//
// Until a node has opened its store, the endpoints under /v1 return an [Error] with a [Startup].
//
// A response with a status other than 2xx contains an [Error]. Times are in RFC 3339 format with
// nanoseconds unless documented otherwise. Log positions are byte offsets.
//
// Addresses come from ZooKeeper and are not proof of identity. Credentials therefore travel only over
// verified TLS, to loopback, or to an address that the user named with --endpoints; see [NewHTTPClient].
// [Cluster] reserves each stop of a node at the leader, and refuses the stop if the leader does not respond.
package adminapi
