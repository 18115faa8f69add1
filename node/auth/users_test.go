package auth_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/auth"
	"baton/node/broker/destination"
)

func TestParse(t *testing.T) {
	_, kept := auth.NewPasscode()
	good := "users:\n  - name: billing\n    passcode: " + kept + "\n" +
		"    send: [/queue/invoices.>, /topic/audit]\n" +
		"    receive: [/queue/orders.billing]\n" +
		"  - {name: ann, role: operate}\n"
	u, err := auth.Parse([]byte(good))
	require.NoError(t, err)
	require.Len(t, u.List, 2)
	require.Equal(t, auth.Operate, u.Find("ann").Role)
	require.Equal(t, auth.NoRole, u.Find("billing").Role)
	require.Equal(t, "[/queue/invoices.> /topic/audit]", fmt.Sprint(u.Find("billing").Send))
	require.Nil(t, u.Find(""))
	require.Len(t, u.Digest, 16)

	for text, why := range map[string]string{
		"":                                    "line 1: the file is empty",
		"users:\n  - name: a\n    role:":      "line 3: no value",
		"users: []\n---\nusers: [{name: a}]":  "line 2: the file must contain only one YAML document",
		"users: 3":                            "line 1: expected a list",
		"user: []":                            "line 1: unknown key",
		"users:\n  - name: a\n    sends: []":  "line 3: unknown key",
		"users:\n  - name: a\n  - name: a":    "line 3: duplicate user a",
		"users:\n  - name: a\n    name: b":    "line 3: duplicate key",
		"users:\n  - role: view":              "line 2: the user has no name",
		"users:\n  - name: a:b":               "line 2: invalid user name",
		"users:\n  - name: a\n    role: root": "line 3: unknown role",
		"users:\n  - name: a\n    send: [a]":  "use a single /queue/ or /topic/ name",
		"users:\n  - name: a\n    send: [\"/queue/a,/queue/b\"]": "use a single /queue/ or /topic/ name",
		"users:\n  - name: a\n    receive: [/temp-queue/a]":      "use a single /queue/ or /topic/ name",
		"users:\n  - name: a\n    receive: /queue/a":             "line 3: expected a list",
		"users:\n  - name: a\n    passcode: hunter2hunter2":      "line 3: the passcode must be a password hash",
		"users:\n  - name: a\n    passcode: \"\"":                "line 3: no value",
		"users:\n  - name: a\n    passcode: s1:abc:def":          "line 3: the passcode must be a password hash",
		"users:\n  - name: a\n    passcode: p1:1:abc:def":        "line 3: a p1 password hash must have",
	} {
		_, err := auth.Parse([]byte(text))
		require.ErrorContains(t, err, why, text)
		require.NotContains(t, err.Error(), "hunter2", "a passcode is never repeated")
	}
}

// Wherever a password is in an invalid users file, the error does not quote it.
func TestErrorsDoNotQuoteTheFile(t *testing.T) {
	const password = "hunter2"
	places := []string{"%s", "users: %s", "users:\n  - %s", "users:\n  - name: a %s", "users:\n  - name: a\n    %s", "removed:\n  %s"}
	for _, key := range []string{"passcode", "role", "send", "anonymous", "accept-any-login", "addresses"} {
		places = append(places, "users:\n  - name: a\n    "+key+": %s", "users:\n  - name: a\n    "+key+": [%s]")
	}
	forms := []string{"P", "*P", "&P", "!P", "!P x", "!!int P", "{P}", "[P", "P:", "P: x", "P x: y", "{P: 1, P: 2}", `"P`, "%P", "@P"}
	for _, place := range places {
		for _, form := range forms {
			text := fmt.Sprintf(place, strings.ReplaceAll(form, "P", password))
			_, err := auth.Parse([]byte(text))
			require.NotContains(t, fmt.Sprint(err), password, text)
		}
	}
}

func TestPasscodes(t *testing.T) {
	one, kept := auth.NewPasscode()
	other, again := auth.NewPasscode()
	require.NotEqual(t, one, other)
	require.NotEqual(t, kept, again)
	require.GreaterOrEqual(t, len(one), 26, "130 bits, five in a character")
	require.NotContains(t, kept, one)
	_, err := auth.HashPassword("elevenchars")
	require.ErrorContains(t, err, "minimum 12")
	_, err = auth.HashPassword("twelve chars")
	require.NoError(t, err)
}

func TestPermissions(t *testing.T) {
	u, err := auth.Parse([]byte(`users: [{name: u, send: [/queue/in.>, /topic/news, /queue/a.*.c], ` +
		`receive: [/queue/out.*, /topic/prices.>, /queue/x.a, /queue/x.b]}]`))
	require.NoError(t, err)
	who := u.Find("u")
	for _, c := range []struct{ send, receive, closest string }{
		{"/queue/in", "", ""},
		{"/queue/in.a.b", "", ""},
		{"in.a", "", ""},
		{"/queue/a.b.c", "", ""},
		{"/topic/news", "", ""},
		{"/remote-temp-queue/x", "", ""},
		{"/queue/a.b.d", "", "may send to /queue/a.*.c"},
		{"/queue/news", "", "may send to /topic/news"},
		{"/queue/out.a", "", "may receive from /queue/out.*"},
		{"/queue/other", "", "none"},
		{"/queue/inn", "", "none"},
		{"", "/queue/out.a", ""},
		{"", "/queue/out.*", ""},
		{"", "/topic/prices.*.eu", ""},
		{"", "/topic/prices.>", ""},
		{"", "/queue/out.>", "may receive from /queue/out.*"},
		{"", "/queue/x.*", "may receive from /queue/x.a"}, // rules cover x.a and x.b, but the pattern also matches x.c
		{"", "/queue/>", "none"},
		{"", "/topic/>", "none"},
		{"", "/queue/in.a", "may send to /queue/in.>"},
	} {
		may, text := who.MaySend, c.send
		if c.send == "" {
			may, text = who.MayReceive, c.receive
		}
		d, err := destination.Append(nil, text)
		require.NoError(t, err)
		err = may(d[0])
		if c.closest == "" {
			require.NoError(t, err, text)
			continue
		}
		var no *auth.Denial
		require.ErrorAs(t, err, &no, text)
		require.Equal(t, strings.TrimPrefix(c.closest, "none"), no.Closest, text)
		require.Contains(t, no.Error(), "u may not ")
		require.NotContains(t, no.Error(), "may send to /", "other rules are not the client's business")
	}
}

func TestAddRemoveAndSetPasscode(t *testing.T) {
	_, kept := auth.NewPasscode()
	text, err := auth.Add(nil, auth.Entry{Name: "a", Passcode: kept, Send: []string{"/queue/a.>", "/topic/*"}})
	require.NoError(t, err)
	text = append([]byte("# ours\n"), text...)
	text, err = auth.Add(text, auth.Entry{Name: "b", Role: "view"})
	require.NoError(t, err)
	_, err = auth.Add(text, auth.Entry{Name: "a"})
	require.ErrorContains(t, err, "duplicate user a")
	require.NotContains(t, err.Error(), "line", "the file has no line for the new user")
	_, err = auth.Add(text, auth.Entry{Name: "c", Send: []string{"nonsense"}})
	require.Error(t, err)

	_, other := auth.NewPasscode()
	for _, name := range []string{"a", "b"} {
		text, err = auth.SetPasscode(text, name, other)
		require.NoError(t, err)
	}
	require.Equal(t, 2, strings.Count(string(text), other))
	require.NotContains(t, string(text), kept)
	text, err = auth.Remove(text, "a")
	require.NoError(t, err)
	require.Contains(t, string(text), "# ours\n")
	u, err := auth.Parse(text)
	require.NoError(t, err)
	require.Len(t, u.List, 1)
	_, err = auth.Remove(text, "a")
	require.ErrorIs(t, err, auth.ErrNoUser)
	text, err = auth.Remove(text, "b")
	require.NoError(t, err)
	_, err = auth.Add(text, auth.Entry{Name: "c"})
	require.NoError(t, err, "an empty list takes a user: %s", text)
}

func TestBypassPermission(t *testing.T) {
	parse := func(fields string) *auth.User {
		users, err := auth.Parse([]byte("users: [{name: u, " + fields + "}]"))
		require.NoError(t, err)
		return users.Find("u")
	}
	with := parse("bypass: [/queue/orders.>]")
	without := parse("role: admin, send: [/queue/>], receive: [/queue/>]")
	orders := destination.Destination{Kind: destination.Queue, Name: "orders.eu"}
	require.NoError(t, with.MayBypass(orders))
	require.Error(t, with.MaySend(orders))
	require.Error(t, with.MayBypass(destination.Destination{Kind: destination.Queue, Name: "payments"}))
	require.ErrorContains(t, without.MayBypass(orders), `the permission "bypass"`)
	require.False(t, without.RetainsAccessOf(with))
	_, err := auth.Parse([]byte("users: [{name: u, anonymous: true, bypass: [/queue/>]}]"))
	require.ErrorContains(t, err, "cannot have the permission bypass")
}
