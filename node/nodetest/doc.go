// Package nodetest runs whole clusters inside one test process. It uses real nodes on loopback
// ports, real data directories and the embedded ZooKeeper server. Its clients track every message.
//
// The files harness*_test.go implement the cluster, and the other files contain the tests. Nodes
// can only be stopped gracefully. The tests in cmd/e2e cover killed and paused processes.
package nodetest
