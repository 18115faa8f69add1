package index

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/vfs/vfstest"
)

func TestMissingDeadlineIsReportedAsCorruption(t *testing.T) {
	ix, err := Open(vfstest.NewMem(), "/index")
	require.NoError(t, err)
	defer ix.Close()
	const queueID = 1
	err = ix.checkDeadline(queueID, Entry{Sequence: 2, Deadline: 3})
	require.ErrorIs(t, err, ErrCorrupt)
	require.Regexp(t, `message 2 of queue ID 1 is not indexed by its deadline 3$`, err.Error())
}
