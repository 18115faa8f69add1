package node

import (
	"fmt"

	"baton/node/admin/adminapi"
	"baton/node/auth"
)

// openUsers reads who may do what, if the node has logins.
func (n *Node) openUsers() (err error) {
	if n.cfg.Users == "" {
		return nil
	}
	if n.users, err = auth.Open(n.cfg.Users, n.cfg.Logger); err != nil {
		return configError{fmt.Errorf("--users: %w", err)}
	}
	return nil
}

// reloadUsers takes in a file of users that has changed. Clients that are there keep
// what they may, and lose what they may not. A bad file changes nothing.
func (n *Node) reloadUsers() {
	if n.users == nil {
		return
	}
	changed, err := n.users.Reload()
	trouble := ""
	if err != nil {
		trouble = err.Error()
	}
	n.mu.Lock()
	was := n.mu.usersError
	n.mu.usersError = trouble
	n.mu.Unlock()
	if trouble != "" && trouble != was {
		n.events.Add(adminapi.KindUsers, 0, "the file of users is not in use, the one before is: "+trouble)
	}
	if !changed {
		return
	}
	u := n.users.Users()
	n.events.Add(adminapi.KindUsers, 0, fmt.Sprintf("the file of users has changed: there are %d now", len(u.List)), "digest", u.Digest)
	if l, _ := n.leading(); l != nil {
		if _, s := l.service(); s != nil {
			s.Renew()
		}
	}
}

// sharedSettings are the node's settings and its users, which should be the same on all
// nodes as well.
func (n *Node) sharedSettings() string {
	if n.users == nil {
		return n.settings + " users=none"
	}
	return n.settings + " users=" + n.users.Users().Digest
}

// describeUsers is what the status says of them, nil if there are no logins.
func (n *Node) describeUsers() *adminapi.Users {
	if n.users == nil {
		return nil
	}
	u := n.users.Users()
	n.mu.Lock()
	defer n.mu.Unlock()
	return &adminapi.Users{Digest: u.Digest, Count: len(u.List), Refused: n.users.Refused(), Trouble: n.mu.usersError}
}
