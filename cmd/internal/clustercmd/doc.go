// Package clustercmd implements the commands that operate a cluster: status, membership, recovery,
// backups and data directories.
package clustercmd
