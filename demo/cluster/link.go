package cluster

import (
	"context"
	"errors"

	"baton/demo/fault"
	"baton/demo/supervisor"
)

// ErrNoClientProxy is returned for a client network fault if the cluster has no client proxies.
var ErrNoClientProxy = errors.New("cluster: clients dial the nodes directly here; their links cannot be cut")

// ProxiesClients reports whether client connections pass through proxies, which client network
// faults require.
func (c *Cluster) ProxiesClients() bool { return c.cfg.ClientProxies && !c.cfg.Direct }

// onLinks returns an action that calls do on each proxy of the target node that the function of
// selects.
func onLinks(of func(*Cluster, *member) ([]*supervisor.Proxy, error), do func(*supervisor.Proxy)) action {
	return func(_ context.Context, c *Cluster, v fault.Verb, name string) error {
		m, err := c.findMember(name)
		if err != nil {
			return err
		}
		links, err := of(c, m)
		if err != nil {
			return err
		}
		c.recordFault(v, name, "", name)
		for _, p := range links {
			do(p)
		}
		return nil
	}
}

// peerProxies returns the proxies for the incoming and outgoing replication connections of a node.
func peerProxies(c *Cluster, m *member) (out []*supervisor.Proxy, err error) {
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

func zooKeeperProxies(c *Cluster, m *member) ([]*supervisor.Proxy, error) {
	if c.cfg.Direct {
		return nil, ErrDirect
	}
	return m.zk, nil
}

func clientProxies(_ *Cluster, m *member) ([]*supervisor.Proxy, error) {
	if m.clients == nil {
		return nil, ErrNoClientProxy
	}
	return []*supervisor.Proxy{m.clients}, nil
}

// ClientAddresses returns the STOMP addresses for the load. They belong to the client proxies if
// those are enabled.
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
