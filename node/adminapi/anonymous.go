package adminapi

import (
	"fmt"
	"net/netip"
	"strings"
)

// AnonymousAccess describes the user of messaging clients that send no credentials.
type AnonymousAccess struct {
	User string `json:"user"`
	// AcceptAnyLogin is true if clients with an unknown name or a wrong password are anonymous too.
	AcceptAnyLogin bool `json:"accept_any_login"`
	// Addresses lists the admitted address ranges. It is empty if all addresses are admitted.
	Addresses []netip.Prefix `json:"addresses,omitempty"`
}

// String returns a one-line notice for operators.
func (a *AnonymousAccess) String() string {
	login, from := "without a login", "any address"
	if a.AcceptAnyLogin {
		login = "without a valid login"
	}
	if len(a.Addresses) > 0 {
		ranges := make([]string, len(a.Addresses))
		for i, p := range a.Addresses {
			ranges[i] = p.String()
		}
		from = strings.Join(ranges, ", ")
	}
	return fmt.Sprintf("anonymous access is on: clients %s from %s act as the user %s", login, from, a.User)
}
