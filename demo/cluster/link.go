package cluster

import (
	"context"
	"errors"

	"baton/demo/fault"
	"baton/demo/supervisor"
)

// ErrNoClientProxy says that clients dial the nodes directly here.
var ErrNoClientProxy = errors.New("cluster: clients dial the nodes directly here; their links cannot be cut")

// ProxiesClients says whether the links of clients can be cut.
func (c *Cluster) ProxiesClients() bool { return c.cfg.ClientProxies && !c.cfg.Direct }

// onLinks does something to links of a node, as long as nobody is deposed by it.
func onLinks(of func(*Cluster, *member) ([]*supervisor.Proxy, error), do func(*supervisor.Proxy)) deed {
	return func(_ context.Context, c *Cluster, v fault.Verb, name string) error {
		m, err := c.member(name)
		if err != nil {
			return err
		}
		links, err := of(c, m)
		if err != nil {
			return err
		}
		c.note(v, name, "", name)
		for _, p := range links {
			do(p)
		}
		return nil
	}
}

// toPeers are the replication links of a node, both ways.
func toPeers(c *Cluster, m *member) (out []*supervisor.Proxy, err error) {
	if c.cfg.Direct {
		return nil, ErrDirect
	}
	for l, p := range c.links {
		if l.from == m.name || l.to == m.name {
			out = append(out, p)
		}
	}
	return out, nil
}

func toZooKeeper(c *Cluster, m *member) ([]*supervisor.Proxy, error) {
	if c.cfg.Direct {
		return nil, ErrDirect
	}
	return m.zk, nil
}

func ofClients(_ *Cluster, m *member) ([]*supervisor.Proxy, error) {
	if m.clients == nil {
		return nil, ErrNoClientProxy
	}
	return []*supervisor.Proxy{m.clients}, nil
}

// ClientAddresses returns where the clients of this program dial: proxies in
// front of the nodes if Config.ClientProxies asked for them.
func (c *Cluster) ClientAddresses() []string {
	var out []string
	for _, m := range c.members {
		if m.clients != nil {
			out = append(out, m.clients.Addr())
		} else {
			out = append(out, m.stomp)
		}
	}
	return out
}
