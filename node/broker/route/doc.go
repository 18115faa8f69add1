// Package route defines the routes that copy messages from one destination to others. Routes
// implement ActiveMQ's virtual topics, composite queues and composite topics. The package performs
// no I/O.
//
// In the node configuration file, routes look like this:
//
//	routes:
//	  - from: /queue/in
//	    to: [/queue/a, {destination: /topic/b, selector: "amount > 100"}]
//	    forward-only: true         # the source does not get the message
//	  - from: /topic/vt.>
//	    to: ["/queue/P.*.{name}"]  # each * is a segment of a consumer group's name
//	    selector-aware: true       # a group gets only the messages that its consumers select
//	default-virtual-topics: false  # omit the route from VirtualTopic.> to Consumer.*.{name}
//
// The rules follow ActiveMQ 5.17:
//
//   - Every route that matches a destination applies.
//   - The source gets the message unless all of these routes are forward-only.
//   - A copy is routed again, as if it had been sent to its target.
//   - A destination gets one copy, even if several routes lead to it.
//
// [Parse] rejects cycles, so routing always terminates.
package route
