// Package throughput measures the message rate, latency and CPU cost of a broker. It works with any
// STOMP or OpenWire broker, so one benchmark can compare several.
//
// A single measurement on a busy machine is unreliable. The targets are therefore measured
// alternately over several runs. Compare the ratios of their medians.
//
// A publish workload counts a message when its receipt arrives. A workload with consumers counts it
// when the receipt for its ACK arrives. Messages sent to warm up or to fill a queue are not
// counted.
//
// Each producer has one goroutine in addition to those of its client. All goroutines exit before
// [Run] returns.
package throughput
