package connector

import (
	"context"
	"time"

	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/node/broker/destination"
)

// Client is who a client says that it is. Name is for people alone.
type Client struct {
	ID, Name, Login, Passcode string
	// Object is the client's name of its connection if that outlives sockets, "" if it does
	// not: who comes again under it, from the same machine and with the same login, has lost
	// the socket before.
	Object string
}

// Enter lets a client in that has said who it is: it logs in, and has its client id to
// itself. After Leave a client may enter again, as another one. Errors: those of auth.Gate,
// *Taken, *Refused, ErrGone.
func (c *Conn) Enter(who Client) error {
	if c.ends.Swap(false) {
		c.deadline = time.Now().Add(c.s.cfg.ConnectTimeout)
	}
	if err := c.login(who.Login, who.Passcode); err != nil {
		return err
	}
	p := &peer{clientID: who.ID, login: who.Login, name: who.Name, host: c.Host}
	if u := c.user.Load(); u != nil {
		p.login = u.Name
	}
	if left := c.s.exiles.left(p, time.Now()); left > 0 {
		return refuse("an operator keeps this client out for another %s", left.Round(time.Second))
	}
	if err := c.claim(who.ID, who.Object); err != nil {
		return err
	}
	c.peer.Store(p)
	c.renew() // the users may have changed since
	c.Session.Identify(who.ID)
	c.nc.SetReadDeadline(time.Time{})
	return nil
}

// login finds out who the client is. Errors: those of auth.Gate.
func (c *Conn) login(name, passcode string) error {
	users, remote := c.s.cfg.Users, c.nc.RemoteAddr().String()
	if users == nil {
		c.Session.Authorize("", remote, nil)
		return nil
	}
	ctx, cancel := context.WithDeadline(c.s.ctx, c.deadline)
	defer cancel()
	who := auth.Credentials{Login: name, Passcode: passcode, Address: c.Host}
	if name == "" {
		who.Certified = c.certified()
	}
	u, err := users.Login(ctx, who)
	if err != nil {
		return err
	}
	c.user.Store(u)
	c.Session.Authorize(u.Name, remote, rights{c})
	return nil
}

// certified is the user that the client's certificate names, "" without one.
func (c *Conn) certified() string {
	if t, ok := c.nc.(*certs.Conn); ok {
		if name, ok := t.Peer(); ok && name.Kind == certs.User {
			return name.ID
		}
	}
	return ""
}

// rights are those that the user of a connection has at the moment.
type rights struct{ c *Conn }

func (r rights) MaySend(to destination.Destination) error { return r.c.user.Load().MaySend(to) }

func (r rights) MayReceive(from destination.Destination) error {
	return r.c.user.Load().MayReceive(from)
}

// Renew is for when the users have changed: clients get the rights that they have
// won, and those that have lost one, or their login, are disconnected.
func (s *Server) Renew() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.mu.conns {
		if c.peer.Load() != nil { // else it does this itself
			c.renew()
		}
	}
}

func (c *Conn) renew() {
	was := c.user.Load()
	for was != nil {
		now := c.s.cfg.Users.Renew(was)
		if now == nil {
			break
		}
		if c.user.CompareAndSwap(was, now) {
			return
		}
		was = c.user.Load()
	}
	if was == nil {
		return
	}
	c.s.cfg.Logger.Info("disconnects a client whose login or rights are gone", "user", was.Name, "remote", c.Host)
	c.evict("the login or its rights have changed: connect again")
}
