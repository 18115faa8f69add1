// Package demo runs a local cluster under load without a terminal. [Headless] launches the cluster,
// starts the load and injects the planned faults. It then drains the queues, waits until the
// cluster is healthy, compares the logs of the nodes, and returns a report.
package demo
