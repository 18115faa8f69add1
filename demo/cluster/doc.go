// Package cluster runs a cluster on the local machine and injects faults into it. ZooKeeper and
// each node run as separate child processes. Every replication and ZooKeeper connection passes
// through a proxy, so network faults need no root privileges. The package also merges the events of
// all nodes, measures failovers and checks cluster health.
//
// A partition isolates a node from its peers and from ZooKeeper, but not from its clients. That is
// the harder case for a broker.
//
// Each node has a runStatus and a runEvents goroutine, in addition to those of package supervisor.
// Close stops all of them.
package cluster
