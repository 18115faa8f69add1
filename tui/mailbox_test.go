package tui

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestMailbox: while nobody takes anything, putting neither blocks nor piles up.
func TestMailbox(t *testing.T) {
	b := newMailbox[int]()
	for i := range 1000 {
		b.put(i)
	}
	require.Equal(t, 999, <-b, "what lay between was dropped")
	require.Empty(t, b)
}
