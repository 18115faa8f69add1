package zkclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"
)

type (
	// Stat holds the metadata of a znode.
	Stat = zk.Stat
	// Event is the single notification that a watch delivers.
	Event = zk.Event
)

// CreateMode selects the kind of znode to create.
type CreateMode int32

// Create modes. Ephemeral and Sequential can be combined.
const (
	Persistent CreateMode = 0
	Ephemeral  CreateMode = zk.FlagEphemeral // deleted when its session ends
	Sequential CreateMode = zk.FlagSequence  // the server appends a ten-digit counter to the name
)

// AnyVersion makes a Set or Delete unconditional.
const AnyVersion int32 = -1

// Ops provides the ZooKeeper operations. Each operation waits for a connection and a reply. If the
// context ends first, it returns [ErrDisconnected], and the request may still be executed while its
// session lives.
//
// A watch channel delivers one event, when the znode changes or when the connection or the session
// is lost. Callers should read the znode again after any event.
type Ops struct {
	pick      func(context.Context) (*Session, error)
	passwords func() Passwords
}

// Get returns the data and metadata of a znode.
func (o Ops) Get(ctx context.Context, path string) (data []byte, stat Stat, err error) {
	r, err := runCall(ctx, o, "read", path, func(c *zk.Conn) (r result, err error) {
		r.data, r.stat, err = c.Get(path)
		return r, err
	})
	return r.data, r.statValue(), err
}

// GetW is like Get, and also watches for a data change or the deletion of the znode.
func (o Ops) GetW(ctx context.Context, path string) (data []byte, stat Stat, watch <-chan Event, err error) {
	r, err := runCall(ctx, o, "read", path, func(c *zk.Conn) (r result, err error) {
		r.data, r.stat, r.watch, err = c.GetW(path)
		return r, err
	})
	return r.data, r.statValue(), r.watch, err
}

// Children returns the names of a znode's children, in no particular order.
func (o Ops) Children(ctx context.Context, path string) (names []string, stat Stat, err error) {
	r, err := runCall(ctx, o, "list", path, func(c *zk.Conn) (r result, err error) {
		r.names, r.stat, err = c.Children(path)
		return r, err
	})
	return r.names, r.statValue(), err
}

// ChildrenW is like Children, and also watches for added or removed children.
func (o Ops) ChildrenW(ctx context.Context, path string) (names []string, stat Stat, watch <-chan Event, err error) {
	r, err := runCall(ctx, o, "list", path, func(c *zk.Conn) (r result, err error) {
		r.names, r.stat, r.watch, err = c.ChildrenW(path)
		return r, err
	})
	return r.names, r.statValue(), r.watch, err
}

// Exists reports whether a znode exists.
func (o Ops) Exists(ctx context.Context, path string) (exists bool, stat Stat, err error) {
	r, err := runCall(ctx, o, "check", path, func(c *zk.Conn) (r result, err error) {
		r.exists, r.stat, err = c.Exists(path)
		return r, err
	})
	return r.exists, r.statValue(), err
}

// ExistsW is like Exists, and also watches for the creation, change or deletion of the znode.
func (o Ops) ExistsW(ctx context.Context, path string) (exists bool, stat Stat, watch <-chan Event, err error) {
	r, err := runCall(ctx, o, "check", path, func(c *zk.Conn) (r result, err error) {
		r.exists, r.stat, r.watch, err = c.ExistsW(path)
		return r, err
	})
	return r.exists, r.statValue(), r.watch, err
}

// Create creates a znode and returns its path, including the suffix of a sequential znode. The
// parent must exist. With a password, the znode is restricted to the client's passwords that the
// parent's ACL names, so that a rotated password does not regain access.
func (o Ops) Create(ctx context.Context, path string, data []byte, mode CreateMode) (created string, err error) {
	if len(data) > DataMax {
		return "", fmt.Errorf("create %s: %w: %d bytes", path, ErrTooLarge, len(data))
	}
	acl, err := o.newNodeACL(ctx, path)
	if err != nil {
		return "", err
	}
	r, err := runCall(ctx, o, "create", path, func(c *zk.Conn) (r result, err error) {
		r.path, err = c.Create(path, data, int32(mode), acl)
		return r, err
	})
	return r.path, err
}

// newNodeACL returns the ACL for a new znode at path. Without a password, it allows everything. Otherwise
// it names the client's passwords that the parent's ACL names. If there are none, it names all identities
// of the connection.
func (o Ops) newNodeACL(ctx context.Context, path string) (ACL, error) {
	passwords := o.passwords()
	if len(passwords) == 0 {
		return zk.WorldACL(zk.PermAll), nil
	}
	parentACL, _, err := o.GetACL(ctx, cmp.Or(parentPath(path), "/"))
	if err != nil && !errors.Is(err, ErrAuth) { // a parent can allow creation and deny reads
		return nil, err
	}
	inherited := passwords.NamedIn(parentACL)
	acl := inherited.ACLLike(parentACL)
	if acl != nil {
		return acl, nil
	}
	return CallerACL(), nil
}

// parentPath returns the part of path before the last slash. It returns "" for a child of the root.
func parentPath(path string) string {
	return path[:max(strings.LastIndexByte(path, '/'), 0)]
}

// CreateAll creates an empty persistent znode and any missing parents. An existing znode is not an
// error.
func (o Ops) CreateAll(ctx context.Context, path string) error {
	_, err := o.Create(ctx, path, nil, Persistent)
	if errors.Is(err, ErrNoNode) {
		if parent := parentPath(path); parent != "" {
			if err := o.CreateAll(ctx, parent); err != nil {
				return err
			}
			_, err = o.Create(ctx, path, nil, Persistent)
		}
	}
	if errors.Is(err, ErrNodeExists) {
		return nil
	}
	return err
}

// Set replaces the data of a znode if the znode has the given version. [AnyVersion] matches every
// version. The returned Stat holds the new version.
func (o Ops) Set(ctx context.Context, path string, data []byte, version int32) (Stat, error) {
	if len(data) > DataMax {
		return Stat{}, fmt.Errorf("write %s: %w: %d bytes", path, ErrTooLarge, len(data))
	}
	r, err := runCall(ctx, o, "write", path, func(c *zk.Conn) (r result, err error) {
		r.stat, err = c.Set(path, data, version)
		return r, err
	})
	return r.statValue(), err
}

// Delete removes a znode if it has the given version and no children.
func (o Ops) Delete(ctx context.Context, path string, version int32) error {
	_, err := runCall(ctx, o, "delete", path, func(c *zk.Conn) (result, error) {
		return result{}, c.Delete(path, version)
	})
	return err
}

// WorldWritable reports whether the znode's ACL lets unauthenticated clients modify the znode or
// its children.
func (o Ops) WorldWritable(ctx context.Context, path string) (bool, error) {
	acl, _, err := o.GetACL(ctx, path)
	if err != nil {
		return false, err
	}
	letsWorldWrite := func(a zk.ACL) bool { return a.Scheme == "world" && a.Perms&^zk.PermRead != 0 }
	return slices.ContainsFunc(acl, letsWorldWrite), nil
}

// GetACL returns the ACL and the metadata of a znode.
func (o Ops) GetACL(ctx context.Context, path string) (ACL, Stat, error) {
	r, err := runCall(ctx, o, "read ACL of", path, func(c *zk.Conn) (r result, err error) {
		r.acl, r.stat, err = c.GetACL(path)
		return r, err
	})
	return r.acl, r.statValue(), err
}

// SetACL replaces the ACL of a znode. The change does not affect its children and fires no watch.
func (o Ops) SetACL(ctx context.Context, path string, acl ACL) error {
	_, err := runCall(ctx, o, "set ACL of", path, func(c *zk.Conn) (result, error) {
		_, err := c.SetACL(path, acl, AnyVersion)
		return result{}, err
	})
	return err
}

// result holds the return values of any go-zookeeper call.
type result struct {
	data   []byte
	names  []string
	path   string
	exists bool
	acl    ACL
	stat   *Stat
	watch  <-chan Event
}

func (r result) statValue() Stat {
	if r.stat == nil {
		return Stat{}
	}
	return *r.stat
}

// runCall adds context support to a go-zookeeper call by running it in a separate goroutine. If the
// caller gives up, that goroutine ends when the reply arrives or the session ends.
// verb and path describe the call in error messages.
func runCall(ctx context.Context, o Ops, verb, path string, f func(*zk.Conn) (result, error)) (result, error) {
	s, err := o.pick(ctx)
	if err != nil {
		return result{}, fmt.Errorf("%s %s: %w", verb, path, err)
	}
	// acquireSlot takes a slot in s.slots and adds to s.calls. The goroutine below releases both.
	if err := s.acquireSlot(ctx); err != nil {
		return result{}, fmt.Errorf("%s %s: %w", verb, path, err)
	}

	type outcome struct {
		result
		err error
	}
	answered := make(chan outcome, 1)
	go func() {
		defer s.calls.Done()
		r, err := f(s.conn)
		<-s.slots
		answered <- outcome{result: r, err: err}
	}()

	select {
	case out := <-answered:
		if out.err == nil {
			return out.result, nil
		}
		return result{}, s.callError(verb, path, out.err)
	case <-s.done:
		return result{}, fmt.Errorf("%s %s: %w", verb, path, s.endedError())
	case <-ctx.Done():
		return result{}, fmt.Errorf("%s %s: %w", verb, path, s.client.timeoutError(ctx))
	}
}

// callError converts the error of a go-zookeeper call. The end of the session and a server that requires
// authentication take precedence over err.
func (s *Session) callError(verb, path string, err error) error {
	select {
	case <-s.done: // the session has ended, so the library's error is irrelevant
		return fmt.Errorf("%s %s: %w", verb, path, s.endedError())
	default:
	}
	if s.client.authRequired.Load() {
		return fmt.Errorf("%s %s: %w: %w", verb, path, ErrDisconnected, ErrAuthRequired)
	}
	return wrapError(verb, path, err)
}

// acquireSlot waits until the session is connected and has fewer than callsMax calls in flight. It
// then registers the call.
// After success, the caller must receive from s.slots and call s.calls.Done.
func (s *Session) acquireSlot(ctx context.Context) error {
	<-s.started
	if err := s.awaitAttached(ctx); err != nil {
		return err
	}
	select {
	case s.slots <- struct{}{}:
	case <-s.done:
		return s.endedError()
	case <-ctx.Done():
		return s.client.timeoutError(ctx)
	}

	s.client.mu.Lock()
	ended := s.hasEndedLocked()
	if !ended {
		s.calls.Add(1) // the lock orders this Add before the Wait in shutdown
	}
	s.client.mu.Unlock()
	if ended {
		<-s.slots
		return s.endedError()
	}
	return nil
}

// awaitAttached waits until the session is connected. It fails if the session or ctx ends while it waits.
func (s *Session) awaitAttached(ctx context.Context) error {
	for {
		s.client.mu.Lock()
		up := s.state.up
		attached := s.state.attached
		s.client.mu.Unlock()
		if attached {
			return nil
		}
		select {
		case <-up:
		case <-s.done:
			return s.endedError()
		case <-ctx.Done():
			return s.client.timeoutError(ctx)
		}
	}
}
