package batontest

import "strings"

// UnresolvableHost is a host name that no name server can resolve, even one that answers every query.
// Its 254 characters pass Baton's syntax check, but exceed the size of a name in a DNS query (RFC 1035, section 3.1).
var UnresolvableHost = strings.Repeat("x.", 123) + "xinvalid"
