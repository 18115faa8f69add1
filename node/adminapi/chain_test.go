package adminapi_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestCompareChains(t *testing.T) {
	ch := func(pos uint64, hash string, recent ...adminapi.ChainPoint) adminapi.Chain {
		return adminapi.Chain{Position: pos, Hash: hash, Recent: recent}
	}
	pt := func(pos uint64, hash string) adminapi.ChainPoint {
		return adminapi.ChainPoint{Position: pos, Hash: hash}
	}
	for name, c := range map[string]struct {
		in   []adminapi.Chain
		want adminapi.Chains
	}{
		"no replicas":    {nil, adminapi.Chains{}},
		"single replica": {[]adminapi.Chain{ch(9, "a")}, adminapi.Chains{Replicas: 1, Position: 9}},
		"equal hashes": {
			[]adminapi.Chain{ch(9, "a", pt(9, "a")), ch(9, "a")},
			adminapi.Chains{Replicas: 2, Position: 9},
		},
		"lagging replica": {
			[]adminapi.Chain{ch(9, "a", pt(5, "x")), ch(5, "x")},
			adminapi.Chains{Replicas: 2, Position: 5},
		},
		"different hashes": {
			[]adminapi.Chain{ch(9, "a"), ch(9, "b")},
			adminapi.Chains{Replicas: 2, Position: 9, Differ: true},
		},
		"mismatch at an earlier position": {
			[]adminapi.Chain{ch(9, "a", pt(5, "x")), ch(9, "a", pt(5, "y"))},
			adminapi.Chains{Replicas: 2, Position: 5, Differ: true},
		},
		"no common position": {
			[]adminapi.Chain{ch(9, "a"), ch(5, "x")},
			adminapi.Chains{Replicas: 1, Position: 9},
		},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, c.want, adminapi.CompareChains(c.in)) })
	}
}
