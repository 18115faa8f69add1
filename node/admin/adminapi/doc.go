// Package adminapi is what a node tells the outside over its admin HTTP
// listener: the types of its JSON answers and a client for them. Console, demo
// and command line see a node through this package alone, so whatever they
// show can be scripted.
//
//	GET  /v1/status            Status
//	GET  /v1/queues            []Queue
//	GET  /v1/schedules         SchedulePage
//	GET  /v1/clients?queue=Q   []Connection
//	DELETE /v1/clients/ID      disconnect one
//	POST /v1/queues/Q/pause    stop deliveries from a queue; /resume lets them go on
//	GET  /v1/log?after=SEQ     []LogLine, of the newest lines
//	GET  /v1/events?after=SEQ  server-sent events, each one Event as JSON
//	POST /v1/transfer?to=NODE  hand leadership to a caught-up follower
//	POST /v1/shutdown          stop the node cleanly
//	GET  /metrics              Prometheus text format
//	GET  /healthz              200 while the process works
//	GET  /readyz               200 while the node leads and serves, or follows a leader
//	GET  /leaderz              200 while the node leads and serves, for what sends clients there
//
//	GET  /v1/challenge?nonce=N Challenge, by which a node proves that it has the token
//
// Where there are users, all but identity and health needs a login (Basic), or the token
// of the node, which is as good as the role admin: as a bearer or better proved, see
// WithToken. The role view shows no messages and changes nothing, operate does both, and
// admin stops nodes and deletes queues. Without users the token is needed for what is more
// than view, if the node has one. An
// answer other than 2xx carries an Error as JSON. Times are RFC 3339 with
// nanoseconds; positions are bytes.
package adminapi
