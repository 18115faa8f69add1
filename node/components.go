package node

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"baton/node/admin/events"
	"baton/node/auth/nodetls"
	"baton/node/auth/revoker"
	"baton/node/auth/userfile"
	"baton/node/auth/zkpassword"
	"baton/node/internal/halt"
	"baton/node/internal/healthmonitor"
	"baton/node/internal/hostnames"
	"baton/node/internal/retention"
	"baton/node/listener"
)

// This file passes to each component what it uses.

// openCredentials reads the certificates and the users file. Errors match [ErrConfig].
func openCredentials(cfg Config, ring *events.Ring) (*nodetls.Certificates, *userfile.File, error) {
	certificates, tlsErr := nodetls.Open(nodetls.Config{Node: cfg.ID, Dir: cfg.TLS, ZKDir: cfg.ZKTLS, Plain: cfg.Plain,
		HasUsers: cfg.Users != "", WebSocket: cfg.WebSocket, Events: ring, Logger: cfg.Logger})
	users, usersErr := userfile.Open(cfg.Users, ring, cfg.Logger)
	if err := errors.Join(tlsErr, usersErr); err != nil {
		return nil, nil, configError{err}
	}
	return certificates, users, nil
}

func (n *Node) newRevoker() *revoker.Revoker {
	return revoker.New(revoker.Config{
		Node: n.cfg.ID, Keys: n.certs.Keys(), Users: n.users.Authenticator(), PeerHTTP: n.certs.PeerHTTP(), Started: n.started,
		FS: n.disk, Dir: n.cfg.DataDir, Group: n.group, Timeout: n.cfg.SessionTimeout, ClusterID: n.clusterID,
		CloseRejected: n.closeRejected, OnDigest: n.mail.wake, Events: n.events, Logger: n.cfg.Logger,
	})
}

func (n *Node) newZKPassword() *zkpassword.Reloader {
	return zkpassword.New(zkpassword.Config{
		Node: n.cfg.ID, Read: n.cfg.ReadZKPassword, Client: n.zk, Group: n.group, Path: n.cfg.ZKPath,
		Interval: reloadInterval, Timeout: n.cfg.SessionTimeout, Leads: n.state.Leads, Events: n.events,
	})
}

func (n *Node) newHaltTracker() *halt.Tracker {
	command := "baton cluster skip-batch --zk " + strings.Join(n.cfg.ZK, ",")
	if n.cfg.ZKPath != DefaultZKPath {
		command += " --zk-path " + n.cfg.ZKPath
	}
	return halt.New(halt.Config{Node: n.cfg.ID, Store: n.store, SkipCommand: command, OnChange: n.handleHalt, Events: n.events})
}

func (n *Node) newTrimmer() *retention.Trimmer {
	return retention.New(retention.Config{
		Store: n.store, Snapshots: n.snapshots, Interval: n.cfg.RetentionInterval, SegmentSize: n.cfg.SegmentSize,
		RetainBytes: n.cfg.RetainBytes, MinFollowerPosition: n.minFollowerPosition, Logger: n.cfg.Logger,
	})
}

func (n *Node) newHealthMonitor() *healthmonitor.Monitor {
	return healthmonitor.New(healthmonitor.Config{
		Node: n.cfg.ID, ElectionTimeout: n.cfg.ElectionTimeout, Store: n.store, Disk: n.disk, Files: n.fdLimit, Group: n.group,
		ClusterSize: n.clusterSize, Leader: n.state.activeLeader, Transfer: n.transfer, OnChange: n.mail.wake, Logger: n.cfg.Logger,
	})
}

func (n *Node) hostNamesConfig() hostnames.Config {
	cfg, listen := &n.cfg, n.cfg.listenAddresses()
	peerFacing := []string{cfg.Advertise[listener.Repl], cfg.Advertise[listener.Admin]}
	return hostnames.Config{
		Addresses: slices.Concat(cfg.ZK, listen[:], peerFacing, slices.Collect(maps.Values(cfg.ReplVia))),
		Bound:     map[string]string{listen[listener.Repl]: n.bound[listener.Repl], listen[listener.Admin]: n.bound[listener.Admin]},
		Snapshot:  n.group.Snapshot, Fail: n.fail, Logger: cfg.Logger,
	}
}
