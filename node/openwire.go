package node

import (
	"fmt"
	"net"
	"strconv"

	"baton/node/protocol/connector"
	"baton/node/protocol/openwireserver"
)

// NoOpenwire is for Config.ListenOpenwire.
const NoOpenwire = "none"

// openwireAbove is how far the port for OpenWire is above that for STOMP, if nothing else
// is said: 61616 and 61613 are the ports that ActiveMQ has.
const openwireAbove = 3

// openwire returns where OpenWire is spoken, "" for nowhere. If nobody has asked for it, it
// goes along with STOMP, as long as the port is free.
func (c Config) openwire() (address string, asked bool) {
	switch c.ListenOpenwire {
	case NoOpenwire:
		return "", false
	case "":
	default:
		return c.ListenOpenwire, true
	}
	return OpenwireBeside(c.ListenStomp), false
}

// OpenwireBeside is the address for OpenWire that goes along with one for STOMP, "" if none does.
func OpenwireBeside(stomp string) string {
	host, port, err := net.SplitHostPort(stomp)
	n, perr := strconv.Atoi(port)
	if err != nil || perr != nil || n == 0 || n+openwireAbove > 65535 {
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(n+openwireAbove))
}

// clientPortsFree finds out early what a leader would fail at.
func (c Config) clientPortsFree() error {
	err := portFree("--listen-stomp", c.ListenStomp)
	if a, asked := c.openwire(); asked && err == nil {
		err = portFree("--listen-openwire", a)
	}
	return err
}

// openwireDoor listens for clients that speak OpenWire; nil if there are none.
func (n *Node) openwireDoor() (*connector.Listener, error) {
	address, asked := n.cfg.openwire()
	if address == "" {
		return nil, nil
	}
	ln, err := net.Listen("tcp", address)
	switch {
	case err != nil && asked:
		return nil, err
	case err != nil:
		n.cfg.Logger.Warn("serves no clients that speak OpenWire: say where with --listen-openwire", "error", err)
		return nil, nil
	}
	p := openwireserver.New(openwireserver.Config{BrokerID: n.brokerID(), Version: n.cfg.Version})
	return &connector.Listener{Listener: ln, Protocol: p, Port: n.certs.port(portOpenwire)}, nil
}

// brokerID is the cluster's name for clients, which stays the same whoever leads.
func (n *Node) brokerID() string { return fmt.Sprintf("%s-%s", n.cfg.Group, n.store.Meta().ClusterID) }
