package group

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"baton/zkclient"
)

// ErrActiveMQ means that the znodes of the group would keep the brokers of an ActiveMQ cluster from starting.
var ErrActiveMQ = errors.New("ActiveMQ brokers use the ZooKeeper path")

func activeMQError(theirPath string) error {
	return fmt.Errorf("%w %s, and Baton's znodes would keep them from starting; give Baton another --zk-path, such as %[2]s-baton",
		ErrActiveMQ, theirPath)
}

// isActiveMQ reports whether a broker of ActiveMQ's Replicated LevelDB Store has published d.
func (d MemberData) isActiveMQ() bool { return d.Node == "" }

// refusesActiveMQ reports whether [Config].RefuseActiveMQ applies to a complete view.
func (o *Observer) refusesActiveMQ(s Snapshot) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	hasCluster := s.Cluster != nil // its znodes already keep ActiveMQ from starting
	if !o.cfg.RefuseActiveMQ || o.mu.wasMember || hasCluster {
		return false
	}
	return slices.ContainsFunc(slices.Concat(s.Members, s.OtherMembers), func(m Member) bool { return m.Data.isActiveMQ() })
}

// checkParent returns [ErrActiveMQ] if the missing group path would become a protected znode among the members
// of an ActiveMQ cluster. ActiveMQ reads all children of its path, and does not start if one denies access.
func (g *Group) checkParent(ctx context.Context) error {
	client := g.cfg.Client
	if !g.cfg.RefuseActiveMQ || len(client.Passwords()) == 0 {
		return nil
	}
	parent := path.Dir(g.cfg.Path)
	names, _, err := client.Children(ctx, parent)
	for errors.Is(err, zkclient.ErrNoNode) && parent != "/" {
		parent = path.Dir(parent)
		names, _, err = client.Children(ctx, parent)
	}
	if err != nil {
		return ignoreUnreadable(err)
	}
	for _, name := range names {
		if _, _, isMember := ParseName(name); !isMember {
			continue
		}
		data, _, err := client.Get(ctx, path.Join(parent, name))
		if ignoreUnreadable(err) != nil {
			return err
		}
		if member, err := DecodeMember(data); err == nil && member.isActiveMQ() {
			return activeMQError(parent)
		}
	}
	return nil
}

// ignoreUnreadable returns nil if err means that a znode is missing or protected. ActiveMQ protects no znode.
func ignoreUnreadable(err error) error {
	if errors.Is(err, zkclient.ErrNoNode) || errors.Is(err, zkclient.ErrAuth) {
		return nil
	}
	return err
}
