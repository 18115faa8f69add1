// Package nodetest runs whole clusters inside one test process. It uses real nodes, real data
// directories and the embedded ZooKeeper server. Its clients track every message. Most tests run in
// virtual time on an in-memory network; see memnet.Test.
//
// The files harness*_test.go implement the cluster, and the other files contain the tests. Nodes
// can only be stopped gracefully. The tests in cmd/e2e cover killed and paused processes.
package nodetest
