package access

import (
	"sync"

	"baton/node/broker/destination"
)

// An Audience is the set of users that may send to one temporary destination. It is safe for
// concurrent use.
type Audience struct {
	to    destination.Destination
	owner string
	// invited is the set of users that received the destination as a reply address in one of their
	// own temporary destinations.
	invited sync.Map
}

// NewAudience returns the audience of a temporary destination with a broker-wide name. The owner's
// user name is empty if authentication is disabled.
func NewAudience(to destination.Destination, owner string) *Audience {
	return &Audience{to: to, owner: owner}
}

// Owner returns the user name of the destination's owner.
func (a *Audience) Owner() string { return a.owner }

// Invite lets a user send to the destination.
func (a *Audience) Invite(user string) { a.invited.Store(user, true) }

// IsInvited reports whether Invite was called for the user.
func (a *Audience) IsInvited(user string) bool {
	_, ok := a.invited.Load(user)
	return ok
}

// MaySend returns an error unless a user may send to the destination. That is allowed for the
// owner's user, for invited users, and for users whose permissions let them receive requests.
func (a *Audience) MaySend(user string, p Permissions) error {
	if a.IsInvited(user) {
		return nil
	}
	return a.MaySendUninvited(user, p)
}

// MaySendUninvited is like MaySend, but ignores invitations.
func (a *Audience) MaySendUninvited(user string, p Permissions) error {
	if p == nil || user == a.owner {
		return nil
	}
	return p.MayReply(a.to)
}
