// Package growth measures how the cost of an operation grows with the state of a broker. It runs
// each workload at a small and a large size, each time on a new broker, and reports the ratio of
// the two costs. The broker is a local Baton cluster or ActiveMQ. Most clients use STOMP.
//
// To add a workload, add an entry to the table in workloads.go and a row to the manual's
// performance page.
package growth
