package xmlimport

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
)

// randomPatterns returns up to five distinct names and patterns.
func randomPatterns(r *rand.Rand) (list []string) {
	for range 5 {
		var segments []string
		for range r.IntN(3) {
			segments = append(segments, []string{"a", "b", "*"}[r.IntN(3)])
		}
		if name := strings.Join(append(segments, []string{"a", "b", "*", ">", ">"}[r.IntN(5)]), "."); !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	return list
}

// allNames returns the names of up to four segments from a, b and c.
func allNames() []string {
	names := []string{"a", "b", "c"}
	for i := 0; strings.Count(names[i], ".") < 3; i++ {
		names = append(names, names[i]+".a", names[i]+".b", names[i]+".c")
	}
	return names
}

// choose returns the index of the pattern that ActiveMQ prefers to all other matching patterns, or
// -1 if none matches. ok is false if ActiveMQ's preferences form a cycle.
func choose(patterns []string, name string) (index int, ok bool) {
	var matching []rule
	for _, p := range patterns {
		if destination.Matches(p, name) {
			matching = append(matching, rule{name: p, match: destination.Destination{Name: p, Pattern: p != name}})
		}
	}
	index = -1
	wins := map[int]bool{}
	for _, a := range matching {
		n := len(slices.DeleteFunc(slices.Clone(matching), func(b rule) bool { return !precedes(a, b) }))
		wins[n] = true
		if n == len(matching)-1 {
			index = slices.Index(patterns, a.name)
		}
	}
	return index, len(wins) == len(matching)
}

// TestRulesMatchRecordedChoices compares the order of rules with PolicyMap.getEntryFor of ActiveMQ
// 5.17.
func TestRulesMatchRecordedChoices(t *testing.T) {
	for _, c := range []struct{ entries, queue, want string }{
		{"> a.> a.b", "a.b", "a.b"},
		{"> a.> a.b", "a", "a.>"},
		{"a.> a.*", "a.b", "a.*"}, // ActiveMQ chooses either entry
		{"a.* *.b", "a.b", "*.b"},
		{"a.> *.b", "a.b", "*.b"},
		{"a.> *.b.>", "a.b.c", "*.b.>"},
		{"> c,a.b", "a.b", "c,a.b"},
		{"c,a.b a.>", "a.b", "a.>"},
		{"b,> *.*.>", "a.a", "*.*.>"},
	} {
		entries := strings.Fields(c.entries)
		text := ""
		for i, name := range entries {
			text += fmt.Sprintf(`<policyEntry queue="%s" queuePrefetch="%d"/>`, name, i+1)
		}
		_, cfg := mustImport(t, testOptions("<broker>"+policyEntries(text)+"</broker>"))
		require.Equal(t, c.want, entries[cfg.Policies.Lookup(destination.Queue, c.queue).Prefetch-1], "%+v", c)
	}
}

// TestRulesSelectActiveMQsEntries checks that the first matching rule combines the policy entry and
// the redelivery policy that ActiveMQ looks up independently.
func TestRulesSelectActiveMQsEntries(t *testing.T) {
	seed := batontest.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	names := allNames()
	checked := 0
	base, err := policy.Like("activemq")
	require.NoError(t, err)
	runs := 200 / batontest.Stride(10)
	for range runs {
		policies := randomPatterns(r)
		redeliveries := randomPatterns(r)
		var entries, redelivery string
		for i, p := range policies {
			entries += fmt.Sprintf(`<policyEntry queue="%s" queuePrefetch="%d"/>`, p, i+1)
		}
		for i, p := range redeliveries {
			redelivery += fmt.Sprintf(`<redeliveryPolicy queue="%s" maximumRedeliveries="%d"/>`, p, i)
		}
		result, err := Import(testOptions("<broker>" + policyEntries(entries) + redeliveryPlugin("", redelivery) + "</broker>"))
		require.NoError(t, err)
		table, err := policy.Parse(result.Files[0].Content, base)
		require.NoError(t, err)
		table = table.WithFallback(base)
		for _, name := range names {
			got := table.Lookup(destination.Queue, name)
			if want, ok := choose(policies, name); ok {
				require.Equal(t, want+1, got.Prefetch, "%s in %q", name, policies)
				checked++
			}
			if want, ok := choose(redeliveries, name); ok {
				require.Equal(t, want, got.Redelivery.Max, "%s in %q", name, redeliveries)
			}
		}
	}
	require.Greater(t, checked, runs*3/4*len(names))
}

// ActiveMQ prefers a.*.b to *.*.b, *.*.b to *.a.*, and *.a.* to a.*.b. No order of the three entries
// is right for all queues.
func TestRulesResolvePreferenceCycles(t *testing.T) {
	entries := []string{"a.*.b", "*.*.b", "*.a.*"}
	for range entries {
		entries = append(entries[1:], entries[0])
		text := ""
		for i, name := range entries {
			text += fmt.Sprintf(`<policyEntry queue="%s" queuePrefetch="%d"/>`, name, i+1)
		}
		_, cfg := mustImport(t, testOptions("<broker>"+policyEntries(text)+"</broker>"))
		for queue, want := range map[string]string{"a.c.b": "a.*.b", "c.a.b": "*.*.b", "c.a.c": "*.a.*"} {
			require.Equal(t, want, entries[cfg.Policies.Lookup(destination.Queue, queue).Prefetch-1], "%s in %q", queue, entries)
		}
	}
}
