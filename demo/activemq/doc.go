// Package activemq runs an installed ActiveMQ 5 broker as a child process. Tests use it to
// compare Baton with ActiveMQ.
package activemq
