package node

import (
	"context"
	"net"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/listener"
	"baton/store"
	"baton/store/sysdep"
	"baton/zkclient/resolver"
)

func TestPlainOpenWireNeedsUsers(t *testing.T) {
	names := listener.Names()
	for set := range 1 << len(names) {
		cfg := Config{
			ID:      "n1",
			DataDir: "data",
			ZK:      []string{"zk:2181"},
			TLS:     "tls",
			Listen:  listener.Addresses{listener.STOMP: "10.0.0.1:61613"},
		}.withDefaults()
		for i, port := range names {
			if set>>i&1 == 1 {
				cfg.Plain = append(cfg.Plain, port)
			}
		}
		openwire := slices.Contains(cfg.Plain, "openwire")
		if openwire {
			require.ErrorContains(t, cfg.Validate(),
				"--listen-openwire 10.0.0.1:61616 accepts plaintext connections from the network without authentication")
		}

		cfg.TLS, cfg.Users = "", "users.yaml"
		address, _ := cfg.listenAddress(listener.OpenWire)
		require.Equal(t, openwire, address != "", "OpenWire without TLS, with --plain %v", cfg.Plain)
	}
}

func TestEveryClientListenerHasAProtocol(t *testing.T) {
	s, err := store.Open(store.Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer s.Close()
	l := &leadership{n: &Node{cfg: Config{}.withDefaults(), store: s}}
	for _, id := range listener.All() {
		if id.Spec().Client {
			require.NotNil(t, l.newProtocol(id), id)
		}
	}
}

func TestListenersNeedSeparatePorts(t *testing.T) {
	for stomp, conflicts := range map[string]bool{"10.0.0.1:9": true, ":9": true, "10.0.0.2:9": false, "10.0.0.1:0": false} {
		listen := listener.Addresses{listener.STOMP: stomp, listener.Repl: "10.0.0.1:9", listener.Admin: "10.0.0.1:0"}
		errs := Config{TLS: "certs", Listen: listen}.validateListeners()
		require.Equal(t, conflicts, len(errs) > 0, "%s: %v", stomp, errs)
	}
}

// A failingNetwork fails every call of Listen with its cause.
type failingNetwork struct {
	resolver.Network
	cause error
}

func (n failingNetwork) Listen(context.Context, string) (net.Listener, error) {
	return nil, &net.OpError{Op: "listen", Net: "tcp", Err: n.cause}
}

// listenError returns the message of listenOn for a listener whose address fails with cause.
func listenError(t *testing.T, id listener.ID, address string, cause error) string {
	t.Helper()
	cfg := Config{Network: failingNetwork{cause: cause}}
	cfg.Listen[id] = address
	_, err := cfg.listenOn(id)
	require.ErrorIs(t, err, cause)
	require.ErrorContains(t, err, "cannot listen on "+address+" (--"+id.ListenKey()+")")
	return err.Error()
}

func TestListenErrorReportsAnAddressThatTheHostLacks(t *testing.T) {
	cause := os.NewSyscallError("bind", sysdep.EADDRNOTAVAIL)
	for _, id := range listener.All() {
		for _, address := range []string{"192.0.2.1:7000", "[2001:db8::1]:7000", "mq1.test:7000"} {
			message := listenError(t, id, address, cause)
			assert.Contains(t, message, "this host does not have that address")
			assert.Contains(t, message, "listen on 0.0.0.0:7000")
			assert.Contains(t, message, "baton help troubleshooting/the-host-does-not-have-the-listen-address")
			assert.NotContains(t, message, "process")
			if id.Spec().Advertised {
				assert.Contains(t, message, "--"+id.AdvertiseKey())
			} else {
				assert.NotContains(t, message, "advertise")
			}
		}
	}
}

func TestListenErrorMentionsAProcessOnlyIfTheAddressIsInUse(t *testing.T) {
	inUse := os.NewSyscallError("bind", sysdep.EADDRINUSE)
	assert.Contains(t, listenError(t, listener.STOMP, "mq1.test:613", inUse), "stop the process")

	denied := os.NewSyscallError("bind", os.ErrPermission)
	message := listenError(t, listener.STOMP, "mq1.test:613", denied)
	assert.Contains(t, message, "a port below 1024")
	assert.NotContains(t, message, "process")

	notFound := &net.DNSError{Err: "no such host", Name: "mq1.test"}
	assert.NotContains(t, listenError(t, listener.STOMP, "mq1.test:613", notFound), "process")
}
