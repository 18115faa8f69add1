// Package batontest has helpers for the tests of all packages. It provides a fake clock, the switch for
// slow tests, random seeds, a temporary home directory and reserved TCP ports.
package batontest
