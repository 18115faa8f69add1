// Package convert translates between OpenWire messages and the broker's stored messages. Package
// jms defines the stored form. This package has no goroutines and does no I/O.
package convert
