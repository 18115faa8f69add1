package node

import (
	"fmt"
	"net"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/internal/host"
)

// astray is since when members on other machines cannot reach this node, or it them.
// Touched by the role loop alone.
type astray struct {
	since time.Time // that this node's own addresses were of no use, zero if they are
	said  string
}

// apart says why this node and the members on other machines could not find each
// other, "" if they can. own: it is this node that has to be started otherwise.
func (r *role) apart() (why string, own bool) {
	n := r.n
	for _, m := range r.snap.Members {
		d := m.Data
		if d.Machine == "" || d.Machine == n.host.Machine || d.Node == n.cfg.ID || d.State == adminapi.RoleRefused {
			continue
		}
		for _, a := range []struct{ flag, address string }{{"admin", n.adminAddress()}, {"repl", n.replAddress()}} {
			if host.IsLoopback(a.address) {
				return fmt.Sprintf("%s runs on another machine and cannot reach %s at %s: give an address of this machine with --listen-%s, as in %s, or with --advertise-%s",
					d.Node, n.cfg.ID, a.address, a.flag, net.JoinHostPort(n.host.IP, port(a.address)), a.flag), true
			}
		}
		if host.IsLoopback(d.Admin) {
			why = fmt.Sprintf("%s runs on another machine and publishes %s, which only that machine can reach: start %s with an address of its machine in --listen-admin and --listen-repl",
				d.Node, d.Admin, d.Node)
		}
	}
	return why, false
}

func port(address string) string {
	_, p, _ := net.SplitHostPort(address)
	return p
}

// placed says whether the addresses of this node and of the members are of any use
// to each other. A node that has to be started with other ones ends, unless it
// leads; before that it waits until members that are dead have left ZooKeeper.
func (r *role) placed() (why string, ok bool) {
	why, own := r.apart()
	if why != "" && why != r.astray.said {
		r.n.events.Add(adminapi.KindRefused, uint64(r.Self.Sealed), why)
	}
	r.astray.said = why
	if !own || r.leadership != nil {
		r.astray.since = time.Time{}
		return why, why == ""
	}
	if r.astray.since.IsZero() {
		r.astray.since = time.Now()
	}
	if time.Since(r.astray.since) > 2*r.n.cfg.SessionTimeout {
		r.n.fail(fmt.Errorf("%w: %s", ErrConfig, why))
	}
	return why, false
}
