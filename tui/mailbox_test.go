package tui

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMailboxKeepsNewestValue(t *testing.T) {
	b := newMailbox[int]()
	for i := range 1000 {
		b.put(i)
	}
	require.Equal(t, 999, <-b, "what lay between was dropped")
	require.Empty(t, b)
}
