// Package activemq emulates ActiveMQ's read-only monitoring interfaces, so that existing tools keep
// working. It serves the XML pages of the web console. It also serves MBeans for the broker and its
// queues, topics and subscriptions, over Jolokia protocol 7.2 (read, search, list and version, by
// GET and POST).
//
// Any brokerName is accepted and echoed; a pattern is matched against Source.BrokerName. Attributes
// have ActiveMQ's names and the closest Baton values. An attribute without an equivalent does not
// exist. Every node responds. A follower reports Slave as true and has no destinations or consumers.
//
// As in Jolokia, errors have HTTP status 200 with the real status in the body, and slashes in JSON
// strings are escaped.
package activemq
