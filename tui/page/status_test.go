package page

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestStatusExpiresOnlyByItsOwnTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Status
		older := s.Info("older")
		newer := s.Info("newer")
		s.Update(older())
		require.Equal(t, "newer", s.Text)
		s.Update(newer())
		require.Empty(t, s.Text)

		timer := s.Info("info")
		require.Nil(t, s.Error("failed"))
		s.Update(timer())
		require.Equal(t, "failed", s.Text, "an error does not expire")
	})
}
