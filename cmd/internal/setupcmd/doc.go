// Package setupcmd implements the commands that prepare a cluster: certificates, users, contexts
// and deployment files.
package setupcmd
