// Package differential contains only tests, which compare Baton with ActiveMQ.
//
// The main test starts ActiveMQ from testdata/activemq.xml, and Baton from the import of that file. It
// generates random client programs and runs each on both brokers. A program is a sequence of steps by
// STOMP and JMS clients. The test compares the outcome of each step, and the bodies, headers and order of
// the received messages. A difference fails the test unless the manual page
// reference/activemq-differences.md lists it.
//
// Besides plain messaging, the programs use logins and permissions, the scheduler, XA transactions, a full
// store, and selectors that are built from received headers. Logins, the store limit and the memory limits each
// have their own pair of brokers.
// ActiveMQ can lose a message in some XA programs, so the test also checks Baton's queues against the committed transactions.
//
// In half of the programs, the JMS clients take their connections from a pool, which closes a connection after any error.
// Those clients also use plain listeners and Spring's listener containers.
//
// A second test compares the times of random cron expressions with those of ActiveMQ's parser.
//
// The JMS clients are ActiveMQ's own, and run in testdata/Agent.java. The seed selects their version. To run more programs:
//
//	eval "$(.ci/setup --env)"
//	BATON_TESTS=all BATON_EXHAUSTIVE=1 BATON_SEED=7 go test ./cmd/e2e/differential -v -timeout 0 -programs 2000
//
// A failure prints the program and its number. The flags -first N -programs 1 repeat it.
package differential
