package stomp_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/protocol/stomp"
)

func TestCloneOutlivesTheNextFrame(t *testing.T) {
	d := stomp.NewDecoder(strings.NewReader("SEND\na:1\na:2\nb:3\n\nfirst\x00SEND\nc:4\nd:5\ne:6\n\nother\x00"), stomp.Limits{})
	f, err := d.Next()
	require.NoError(t, err)
	kept := f.Clone()
	_, err = d.Next()
	require.NoError(t, err)
	kept.Set("a", "x")
	require.Equal(t, &stomp.Frame{
		Command: "SEND",
		Body:    []byte("first"),
		Headers: []stomp.Header{{Name: "b", Value: "3"}, {Name: "a", Value: "x"}},
	}, kept)
}
