// Package batontest has helpers for the tests of all packages. It provides a fake clock, the switch for
// slow tests, heap bounds, random seeds, a temporary home directory, the list of the project's files, reserved TCP ports,
// an unresolvable host name, hexadecimal test data, a limit for the fuzzer's minimization and the repetition
// of a test after a pause of the machine.
package batontest
