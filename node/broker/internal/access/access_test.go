package access_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/advisory"
	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/brokererr"
)

// noReplies denies only replies to other users.
type noReplies struct{ access.Permissions }

func (noReplies) MayReply(destination.Destination) error { return errors.New("denied") }

func TestAudienceHasOwnerAndInvitedUsers(t *testing.T) {
	a := access.NewAudience(destination.Destination{Kind: destination.RemoteTempQueue, Name: "r"}, "ann")
	require.NoError(t, a.MaySend("ann", noReplies{}))
	require.Error(t, a.MaySend("bob", noReplies{}))
	a.Invite("bob")
	require.NoError(t, a.MaySend("bob", noReplies{}))
}

func TestNoClientSendsAdvisories(t *testing.T) {
	to := []destination.Destination{destination.TopicNamed(advisory.Prefix + "Queue")}
	require.ErrorIs(t, new(access.Identity).MaySend(to), brokererr.ErrDestination)
	require.NoError(t, new(access.Identity).MayReceive(to))
}
