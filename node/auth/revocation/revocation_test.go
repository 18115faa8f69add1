package revocation

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

var t0 = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

func TestCheck(t *testing.T) {
	l := List{Entries: []Entry{
		{Kind: User, Name: "ann", RevokedAt: t0},
		{Serial: "A1", RevokedAt: t0},
		{Kind: User, Name: "bob", Serial: "B2", RevokedAt: t0},
	}}
	later := t0.Add(time.Nanosecond)
	for c, revoked := range map[Certificate]bool{
		{User, "ann", "1", t0}:     true,
		{User, "ann", "1", later}:  false,
		{Node, "ann", "1", t0}:     false,
		{Node, "n1", "A1", later}:  true,
		{"", "", "A1", later}:      true,
		{User, "bob", "B2", later}: true,
		{User, "bob", "B3", t0}:    false,
		{User, "cat", "B2", t0}:    false, // another CA can use the same serial number
	} {
		assert.Equal(t, revoked, l.Check(c) != nil, "%+v", c)
	}
}

func TestParseSerial(t *testing.T) {
	for text, want := range map[string]string{
		"0a1f":                  "A1F",
		"serial=0A1F\n":         "A1F",
		"00:0a:1f":              "A1F",
		"0xa1f":                 "A1F",
		"00":                    "0",
		"":                      "",
		"0x":                    "",
		"-1":                    "",
		"g":                     "",
		strings.Repeat("1", 65): "",
	} {
		got, err := ParseSerial(text)
		assert.Equal(t, want, got, text)
		assert.Equal(t, want == "", err != nil, text)
	}
}

// Nodes merge their lists in any order, and must reach the same digest without restoring access.
func TestMergeConverges(t *testing.T) {
	seed := batontest.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	random := func() (l List) {
		for range r.IntN(6) {
			l.Entries = append(l.Entries, Entry{
				Kind:      User,
				Name:      fmt.Sprint(r.IntN(3)),
				Serial:    []string{"", "1", "2"}[r.IntN(3)],
				RevokedAt: t0.Add(time.Duration(r.IntN(4))),
			})
		}
		return l
	}
	for range 200 {
		a := random()
		b := random()
		c := random()
		merged := a.Merge(b).Merge(c)
		require.Equal(t, merged.Digest(), c.Merge(b.Merge(a)).Merge(b).Digest())
		for _, e := range append(a.Entries, b.Entries...) {
			require.Error(t, merged.Check(Certificate{e.Kind, e.Name, e.Serial, e.RevokedAt}))
		}
	}
}

func TestWithMembership(t *testing.T) {
	l := List{}.WithMembership(Membership{"c", 5, 0, []string{"n1", "n2"}}, t0)
	n2 := Certificate{Node, "n2", "1", t0}
	onlyN1 := []string{"n1"}
	for name, m := range map[string]Membership{
		"outdated":        {"c", 4, 0, onlyN1},
		"same version":    {"c", 5, 0, onlyN1},
		"forced recovery": {"c", 6, 9, onlyN1},
		"other cluster":   {"d", 6, 0, onlyN1},
	} {
		assert.NoError(t, l.WithMembership(m, t0).Check(n2), name)
	}
	withoutN2 := l.WithMembership(Membership{"c", 6, 0, onlyN1}, t0)
	readded := withoutN2.WithMembership(Membership{"c", 7, 0, []string{"n1", "n2"}}, t0.Add(time.Hour))
	assert.ErrorContains(t, readded.Check(n2), "node n2 was removed")
	assert.NoError(t, readded.Check(Certificate{Node, "n2", "2", t0.Add(time.Second)}))
	assert.Equal(t, readded, l.Merge(readded))
	assert.Equal(t, readded, readded.Merge(l))
}

func TestPruneDeletesOnlyExpiredCertificates(t *testing.T) {
	l := List{Entries: []Entry{{Serial: "1", Expires: t0}, {Serial: "2"}}}
	assert.Equal(t, l, l.Prune(t0.Add(expiryMargin)))
	assert.Equal(t, []Entry{{Serial: "2"}}, l.Prune(t0.Add(expiryMargin+1)).Entries)
	assert.Equal(t, "1", l.Entries[0].Serial, "Prune modified its receiver")
}

func TestFullListFitsInZooKeeper(t *testing.T) {
	var l List
	for i := range MaxEntries {
		l.Entries = append(l.Entries, Entry{User, strings.Repeat("n", 255), fmt.Sprintf("%064X", i), t0.Add(1), t0, true})
	}
	_, err := l.Add(Entry{Serial: "1"})
	require.ErrorContains(t, err, "full")
	l, err = l.Add(l.Entries[0])
	require.NoError(t, err)
	data, err := l.Encode()
	require.NoError(t, err)
	require.Less(t, len(data), 1<<20)
	decoded, err := Decode(data)
	require.NoError(t, err)
	require.Equal(t, l.Digest(), decoded.Digest())
	_, err = Decode(data[:100])
	require.ErrorContains(t, err, "malformed")
}

func TestWithLostNodes(t *testing.T) {
	l := List{}.WithMembership(Membership{"c", 5, 0, []string{"n1", "n2", "n3"}}, t0)
	recovered := Membership{"c", 6, 9, []string{"n1"}}
	lost := []string{"n2"}
	n2 := Certificate{Node, "n2", "1", t0}

	revoked := l.WithLostNodes(recovered, lost, t0).WithMembership(recovered, t0)
	assert.ErrorContains(t, revoked.Check(n2), "node n2 was removed")
	assert.NoError(t, revoked.Check(Certificate{Node, "n3", "1", t0}))
	assert.Equal(t, revoked, revoked.WithLostNodes(recovered, lost, t0.Add(time.Hour)), "a later certificate stays valid")
	for name, m := range map[string]Membership{
		"outdated":      {"c", 4, 9, []string{"n1"}},
		"other cluster": {"d", 6, 9, []string{"n1"}},
		"added again":   {"c", 7, 9, []string{"n1", "n2"}},
	} {
		assert.NoError(t, l.WithLostNodes(m, lost, t0).Check(n2), name)
	}
}

func TestMembershipChangeKeepsTheRemainingNodes(t *testing.T) {
	l := List{}.WithMembership(Membership{"c", 5, 0, []string{"n1", "n2"}}, t0)
	changed := l.WithMembership(Membership{"c", 6, 0, []string{"n1", "n3"}}, t0)
	for name, revoked := range map[string]bool{"n1": false, "n2": true, "n3": false} {
		assert.Equal(t, revoked, changed.Check(Certificate{Node, name, "1", t0}) != nil, name)
	}
}

// The membership decides which nodes may use the client and admin ports.
func TestVersionsOfAnotherClusterAreNotCompared(t *testing.T) {
	l := List{Membership: Membership{"c", 5, 0, []string{"n1"}}}
	assert.Equal(t, l.Membership, List{}.Merge(l).Membership)
	assert.Equal(t, l.Membership, l.Merge(List{Membership: Membership{"d", 6, 0, []string{"n2"}}}).Membership)
	restored := Membership{"d", 1, 0, []string{"n2"}}
	assert.Equal(t, restored, l.WithMembership(restored, t0).Membership)
}
