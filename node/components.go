package node

import (
	"errors"

	"baton/node/admin/events"
	"baton/node/auth/nodetls"
	"baton/node/auth/revoker"
	"baton/node/auth/userfile"
	"baton/node/auth/zkpassword"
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
