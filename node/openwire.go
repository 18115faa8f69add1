package node

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"baton/node/protocol/connector"
	"baton/node/protocol/openwireserver"
	"baton/zkclient/resolver"
)

// NoOpenwire is the value of Config.ListenOpenwire that disables OpenWire.
const NoOpenwire = "none"

// openwirePortOffset is the default OpenWire port minus the STOMP port. ActiveMQ uses 61616 and
// 61613.
const openwirePortOffset = 3

// openwireAddress returns the OpenWire listen address, or "" if OpenWire is disabled. It also
// reports whether the address was configured explicitly.
func (c Config) openwireAddress() (address string, asked bool) {
	switch c.ListenOpenwire {
	case NoOpenwire:
		return "", false
	case "":
		if c.withholdsOpenwire() {
			return "", false
		}
		return DefaultOpenwireAddress(c.ListenStomp), false
	}
	return c.ListenOpenwire, true
}

// withholdsOpenwire reports whether the default OpenWire port stays closed, because it would accept
// plaintext from the network although --plain does not name it.
func (c Config) withholdsOpenwire() bool {
	address := DefaultOpenwireAddress(c.ListenStomp)
	return c.ListenOpenwire == "" && address != "" && !c.allowsPlaintext(portOpenwire) && c.checkListen("--listen-openwire", address) != nil
}

// DefaultOpenwireAddress returns the default OpenWire address for a STOMP address. It returns "" if the
// STOMP port is 0, invalid or too high.
func DefaultOpenwireAddress(stomp string) string {
	host, port, err := net.SplitHostPort(stomp)
	n, perr := strconv.Atoi(port)
	if err != nil || perr != nil || n == 0 || n+openwirePortOffset > 65535 {
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(n+openwirePortOffset))
}

// checkClientPorts returns an error if a configured client port is in use.
func (c Config) checkClientPorts() error {
	err := checkPortFree("--listen-stomp", c.ListenStomp)
	if a, asked := c.openwireAddress(); asked && err == nil {
		err = checkPortFree("--listen-openwire", a)
	}
	return err
}

// openwireListener opens the OpenWire port. It returns nil if OpenWire is disabled, or if the
// default port is in use.
func (n *Node) openwireListener() (*connector.Listener, error) {
	address, asked := n.cfg.openwireAddress()
	if address == "" {
		return nil, nil
	}
	ln, err := resolver.Listen(context.Background(), address)
	switch {
	case err != nil && asked:
		return nil, err
	case err != nil:
		n.cfg.Logger.Warn("OpenWire disabled because its default port is unavailable; set --listen-openwire", "error", err)
		return nil, nil
	}
	p := openwireserver.New(openwireserver.Config{BrokerID: n.brokerID(), Version: n.cfg.Version})
	return &connector.Listener{Listener: ln, Protocol: p, Port: n.certs.portConfig(portOpenwire)}, nil
}

// brokerID returns the broker ID that is sent to clients. It identifies the cluster and does not
// change on failover.
func (n *Node) brokerID() string { return fmt.Sprintf("%s-%s", n.cfg.Group, n.store.Meta().ClusterID) }
