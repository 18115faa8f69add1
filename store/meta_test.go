package store

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDecodeMeta(t *testing.T) {
	m := Meta{ClusterID: "c", Node: "n1", Incarnation: "abc", Sealed: 7, HasLog: true}
	b, err := encodeMeta(m)
	require.NoError(t, err)
	got, err := ParseMeta(b)
	require.NoError(t, err)
	require.Equal(t, m, got)
	for n := range len(b) {
		_, err := ParseMeta(b[:n])
		require.ErrorIs(t, err, ErrMeta, "cut at %d", n)
	}
	for bit := range 8 * len(b) {
		flipped := bytes.Clone(b)
		flipped[bit/8] ^= 1 << (bit % 8)
		got, err := ParseMeta(flipped)
		require.NoError(t, err, "bit %d", bit)
		require.Equal(t, m, got, "bit %d", bit)
	}
	text := string(b)
	for _, c := range []struct {
		name, from, to string
		want           error
	}{
		{"another sealed epoch", `"sealed":7`, `"sealed":8`, ErrMeta},
		{"higher version", `"version":4`, `"version":7`, ErrVersion},
		{"lower version", `"version":4`, `"version":2`, ErrVersion},
		{"no version", `"version":4`, `"vers":0`, ErrMeta},
		{"no meta", `"meta"`, `"mta"`, ErrMeta},
	} {
		_, err := ParseMeta([]byte(strings.Replace(text, c.from, c.to, 1)))
		require.ErrorIs(t, err, c.want, c.name)
	}
}

func FuzzDecodeMeta(f *testing.F) {
	b, err := encodeMeta(Meta{Incarnation: "abc", Sealed: 7})
	require.NoError(f, err)
	f.Add(b)
	f.Add([]byte(`{"version":4,"meta":null}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := ParseMeta(b)
		if err != nil {
			return
		}
		b, err = encodeMeta(m)
		require.NoError(t, err)
		again, err := ParseMeta(b)
		require.NoError(t, err)
		require.Equal(t, m, again)
	})
}
