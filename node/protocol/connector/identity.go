package connector

import (
	"net"
	"sync"
	"time"
)

// identities are the client ids of the connections: each is one connection's
// at a time.
type identities struct {
	mu      sync.Mutex
	holders map[string]*tenure
}

// tenure is a client id in the hands of a connection.
type tenure struct {
	*Conn
	object string        // Client.Object
	over   chan struct{} // closed when the connection has given it up
}

// enter gives an id to a connection, or returns who has it.
func (i *identities) enter(id string, c *tenure) (holder *tenure) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if holder = i.holders[id]; holder != nil {
		return holder
	}
	if i.holders == nil {
		i.holders = map[string]*tenure{}
	}
	i.holders[id] = c
	return nil
}

// Peer is what the operating system knows of the other end of a connection.
type Peer struct {
	Silence time.Duration // since anything came from its machine, an acknowledgement of TCP included
	Closed  bool          // it has closed its side
}

// clockSlack is by how much Peer.Silence may be too short.
const clockSlack = 10 * time.Millisecond

// presence is what becomes of a connection whose client id another one wants.
type presence int

const (
	absent  presence = iota // it has ended
	present                 // its client is there, or it ends and takes its time
	silent                  // nothing comes from its client's machine
)

// claim makes the client id of a client this connection's, and refuses the
// connection if another one has it. But a client may be back before the server
// has noticed that it was gone: a host without power, or a cut network, says no
// good-bye. So the other connection has Config.HolderTimeout to show that its
// client is there, or it is cut.
func (c *Conn) claim(id, object string) error {
	if id == "" {
		return nil
	}
	key := id
	if u := c.user.Load(); u != nil { // nobody can take the id of another login
		key = u.Name + "\x00" + id
	}
	own := &tenure{c, object, make(chan struct{})}
	for {
		holder := c.s.identities.enter(key, own)
		if holder == nil {
			c.identity, c.tenure = key, own
			return nil
		}
		was := silent
		if object == "" || object != holder.object || c.Host != holder.Host {
			was = c.observe(holder)
		}
		switch was {
		case present:
			return &Taken{id, holder.nc.RemoteAddr().String()}
		case silent:
			c.s.cfg.Logger.Warn("cut off a connection whose client is back on another one", "client", id, "remote", holder.Host)
			holder.Abort()
			select {
			case <-holder.over:
			case <-c.gone:
				return ErrGone
			}
		}
	}
}

// observe waits until a connection has ended, or something came from its client.
func (c *Conn) observe(holder *tenure) presence {
	if tcp, ok := holder.socket.(interface {
		SetKeepAliveConfig(net.KeepAliveConfig) error
	}); ok { // so that a client that has nothing to say is asked
		tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 2})
		defer tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true})
	}
	began := time.Now()
	look := time.NewTicker(20 * time.Millisecond)
	defer look.Stop()
	for {
		select {
		case <-holder.over:
			return absent
		case <-c.gone:
			return present
		case <-look.C:
		}
		elapsed := time.Since(began)
		peer, known := c.s.cfg.Peer(holder.socket)
		ends := !known || peer.Closed || holder.ends.Load()
		switch {
		case !ends && peer.Silence+clockSlack < elapsed:
			return present
		case elapsed < c.s.cfg.HolderTimeout:
		case ends: // what its client has sent is still being stored
			return present
		default:
			return silent
		}
	}
}

// Leave gives the client id up, as soon as what the client has asked for is done: its next
// connection may want it, or this one when it enters again. The caller has ended all
// consumers. Errors: those of Session.Finish.
func (c *Conn) Leave() error {
	c.ends.Store(true)
	if err := c.Session.Finish(); err != nil {
		return err
	}
	c.releaseID()
	return nil
}

// releaseID gives the client id up. The subscriptions have ended before: the
// client's next connection may want them.
func (c *Conn) releaseID() {
	if c.identity == "" {
		return
	}
	i := &c.s.identities
	i.mu.Lock()
	delete(i.holders, c.identity)
	i.mu.Unlock()
	close(c.tenure.over)
	c.identity, c.tenure = "", nil
}
