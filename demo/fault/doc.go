// Package fault describes the faults that can be injected into a cluster, and parses fault plans.
// It starts no processes. Package cluster implements the faults for a local cluster.
//
// To add a fault, add its description to [Verbs] and its implementation to the table in
// demo/cluster/actions.go.
package fault
