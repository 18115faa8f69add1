package route_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker/destination"
	"baton/node/broker/route"
)

// A modelRoute is a route with one target.
type modelRoute struct{ from, to destination.Destination }

func randomRoute(r *rand.Rand) modelRoute {
	pick := func(choices ...string) (segments []string) {
		for range 1 + r.IntN(3) {
			segments = append(segments, choices[r.IntN(len(choices))])
		}
		return segments
	}
	kinds := []destination.Kind{destination.Queue, destination.Topic}
	m := modelRoute{destination.Destination{Kind: kinds[r.IntN(2)]}, destination.Destination{Kind: kinds[r.IntN(2)]}}
	from := pick("a", "b", "ab", "*")
	to := pick("a", "b", "ab")
	if r.IntN(2) == 0 {
		from = append(from[1:], ">")
	}
	if m.from.Kind == destination.Topic && m.to.Kind == destination.Queue {
		to = pick("a", "b", "*")
	}
	if r.IntN(3) > 0 {
		to[r.IntN(len(to))] = pick("{name}", "{name}", "a{name}", "{name}b")[0]
	}
	m.from.Name, m.to.Name = strings.Join(from, "."), strings.Join(to, ".")
	return m
}

// findLoop follows all routes from the last destination of a path, with the consumer groups a and b.
// It returns a path that repeats a destination or is longer than any finite path of a small table.
func findLoop(routes []modelRoute, path ...destination.Destination) []destination.Destination {
	last := path[len(path)-1]
	if len(path) > 40 || slices.Contains(path[:len(path)-1], last) {
		return path
	}
	for _, m := range routes {
		if m.from.Kind != last.Kind || !destination.Matches(m.from.Name, last.Name) {
			continue
		}
		for _, name := range slices.Compact([]string{strings.ReplaceAll(m.to.Name, "*", "a"), strings.ReplaceAll(m.to.Name, "*", "b")}) {
			next := destination.Destination{Kind: m.to.Kind, Name: strings.Replace(name, "{name}", last.Name, 1)}
			if loop := findLoop(routes, append(path, next)...); loop != nil {
				return loop
			}
		}
	}
	return nil
}

func TestAcceptedRandomRoutesTerminate(t *testing.T) {
	seed := batontest.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	names := []string{"a", "b", "ab"}
	for i := 0; strings.Count(names[i], ".") < 3; i++ {
		names = append(names, names[i]+".a", names[i]+".b", names[i]+".ab")
	}
	accepted := 0
	runs := 2000 / batontest.Stride(4)
	for range runs {
		var routes []modelRoute
		var lines []string
		for range 1 + r.IntN(5) {
			m := randomRoute(r)
			routes, lines = append(routes, m), append(lines, fmt.Sprintf("from: '%s', to: ['%s']", m.from, m.to))
		}
		if _, err := route.Parse(fileOf(lines...)); err != nil {
			require.ErrorContains(t, err, "routing cycle", lines)
			continue
		}
		accepted++
		for _, name := range names {
			for _, kind := range []destination.Kind{destination.Queue, destination.Topic} {
				require.Nil(t, findLoop(routes, destination.Destination{Kind: kind, Name: name}), lines)
			}
		}
	}
	require.Greater(t, accepted, runs/4)
}

func TestFanOutIsBounded(t *testing.T) {
	var doubling []string // 2^18 destinations
	for i := range 18 {
		doubling = append(doubling, fmt.Sprintf("from: /queue/%d.>, to: ['/queue/%d.a.{name}', '/queue/%[2]d.b.{name}']", i, i+1))
	}
	table := parse(t, doubling...)
	_, err := new(route.Resolver).Resolve(table, []destination.Destination{{Kind: destination.Queue, Name: "0.x"}},
		environment{table: table})
	require.ErrorContains(t, err, "more than 100000 destinations")
}
