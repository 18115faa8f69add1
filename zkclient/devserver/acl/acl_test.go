package acl_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/zkclient/devserver/acl"
	"baton/zkclient/devserver/wire"
)

func TestAllowed(t *testing.T) {
	me := []acl.ID{{Scheme: "ip", Name: "10.1.2.3"}, acl.Digest("me:secret")}
	rule := func(scheme, id string) []wire.ACL { return []wire.ACL{{Perms: wire.PermRead, Scheme: scheme, ID: id}} }
	cases := []struct {
		name  string
		rules []wire.ACL
		ids   []acl.ID
		perm  int32
		want  bool
	}{
		{"empty ACL allows access", nil, me, wire.PermAdmin, true},
		{"world scheme allows anonymous access", rule("world", "anyone"), nil, wire.PermRead, true},
		{"missing permission is denied", rule("world", "anyone"), me, wire.PermWrite, false},
		{"one matching permission is enough", rule("world", "anyone"), me, wire.PermRead | wire.PermAdmin, true},
		{"matching digest is allowed", rule("digest", acl.Digest("me:secret").Name), me, wire.PermRead, true},
		{"wrong password is denied", rule("digest", acl.Digest("me:other").Name), me, wire.PermRead, false},
		{"matching IP address is allowed", rule("ip", "10.1.2.3"), me, wire.PermRead, true},
		{"matching subnet is allowed", rule("ip", "10.1.0.0/16"), me, wire.PermRead, true},
		{"different subnet is denied", rule("ip", "10.2.0.0/16"), me, wire.PermRead, false},
		{
			"IPv4-mapped IPv6 address is allowed",
			rule("ip", "10.1.2.3"),
			[]acl.ID{{Scheme: "ip", Name: "::ffff:10.1.2.3"}},
			wire.PermRead,
			true,
		},
		{"host name does not match an IP rule", rule("ip", "10.1.2.3"), []acl.ID{{Scheme: "ip", Name: "host"}}, wire.PermRead, false},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) { require.Equal(t, c.want, acl.Allowed(c.rules, c.ids, c.perm)) })
	}
}

func TestResolveLimitsEntries(t *testing.T) {
	many := make([]wire.ACL, acl.MaxRules+1)
	_, ok := acl.Resolve(many, nil)
	require.False(t, ok)
	var rules []wire.ACL
	for i := range acl.MaxRules {
		rules = append(rules, wire.ACL{Perms: int32(i), Scheme: "auth"})
	}
	_, ok = acl.Resolve(rules, []acl.ID{acl.Digest("a:a")})
	require.True(t, ok)
	_, ok = acl.Resolve(rules, []acl.ID{acl.Digest("a:a"), acl.Digest("b:b")})
	require.False(t, ok, "two identities double the rules")
}

func TestMaskedHidesHashes(t *testing.T) {
	rules := []wire.ACL{{Perms: 1, Scheme: "digest", ID: "me:hash"}, {Perms: 1, Scheme: "world", ID: "anyone"}}
	require.Equal(t, []wire.ACL{
		{Perms: 1, Scheme: "digest", ID: "me:x"},
		{Perms: 1, Scheme: "world", ID: "anyone"},
	}, acl.Masked(rules))
	require.Equal(t, "me:hash", rules[0].ID, "the rules themselves are unchanged")
}
