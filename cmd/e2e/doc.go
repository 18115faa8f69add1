// Package e2e contains the end-to-end tests. They build the baton executable and run it with real clients.
package e2e
