package main_test

import "testing"

// The tests in this file follow procedures of the manual. The comment on site explains how to add one.

func TestManualInstall(t *testing.T) {
	s := newSite(t)
	s.install(tlsZooKeeper)
	s.verify(s.startLoad())
}
