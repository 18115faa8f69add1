// Package servercmd implements the commands that run a server: a broker node or a development
// ZooKeeper.
package servercmd
