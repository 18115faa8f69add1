// Package activemq emulates ActiveMQ's read-only monitoring interfaces, so that existing tools keep
// working. It serves the XML pages of the web console. It also serves MBeans for the broker, its
// queues, and its durable subscriptions with their topics, over Jolokia protocol 7.2 (read, search,
// list and version, by GET and POST).
//
// Any brokerName is accepted and echoed; a pattern resolves to "localhost". Attributes have
// ActiveMQ's names and the closest Baton values. Every node responds. A follower reports Slave as
// true and has no consumers.
//
// As in Jolokia, errors have HTTP status 200 with the real status in the body, and slashes in JSON
// strings are escaped.
package activemq
