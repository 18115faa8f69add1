package sets

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/escape"
)

// A ConnectionFilter selects the connections that match all its fields that are set.
type ConnectionFilter struct {
	User string
	Host netip.Addr // must not be an IPv4-mapped IPv6 address
}

// Matches reports whether the filter selects a connection.
func (f ConnectionFilter) Matches(c adminapi.Connection) bool {
	remote, _ := netip.ParseAddrPort(c.Remote) // an invalid address matches no host
	return (f.User == "" || c.Login == f.User) && (!f.Host.IsValid() || remote.Addr().Unmap() == f.Host)
}

// Describe returns a phrase that continues "the connections", as in ` of user "shop" from 10.0.0.7`.
func (f ConnectionFilter) Describe() (text string) {
	if f.User != "" {
		text = " of user " + escape.Quote(escape.Argument(f.User))
	}
	if f.Host.IsValid() {
		text += " from " + f.Host.String()
	}
	return text
}

// Find returns the connections that match now.
func (f ConnectionFilter) Find(ctx context.Context, admin *adminapi.Client) ([]adminapi.Connection, error) {
	list, err := admin.Connections(ctx, "")
	return slices.DeleteFunc(list, func(c adminapi.Connection) bool { return !f.Matches(c) }), err
}

// CountUnacked returns the number of messages that are redelivered if the connections end.
func CountUnacked(list []adminapi.Connection) (n int) {
	for _, c := range list {
		n += c.Unacked
	}
	return n
}

// Disconnect closes connections, and blocks their clients for keepOut. The client of a connection that is [Gone] is not
// blocked. The error is the one that has ended the action early.
func Disconnect(
	ctx context.Context, admin *adminapi.Client, list []adminapi.Connection, keepOut time.Duration, report Report,
) (Outcomes[adminapi.Connection], error) {
	return each(ctx, list, 1, report, func(c adminapi.Connection) error { return admin.Disconnect(ctx, c.ID, keepOut) })
}
