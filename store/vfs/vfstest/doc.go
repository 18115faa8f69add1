// Package vfstest provides file systems for tests. [Mem] is an in-memory file system that simulates
// power loss. [Faults] wraps a file system and injects errors, short writes, delays and bit flips.
// [Disk] wraps a file system and limits its capacity.
package vfstest
