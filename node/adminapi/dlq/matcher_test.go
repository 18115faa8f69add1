package dlq_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/dlq"
)

func TestMatcherSelectsOnlyItsLetters(t *testing.T) {
	const first, colliding = "q19675", "q53970" // their groups have the same ID
	group := dlq.Letter{Origin: first, Reason: "expired"}.GroupID()
	for _, test := range []struct {
		filter    dlq.Filter
		origins   []string
		want      []bool
		ambiguous bool
	}{
		{dlq.Filter{Group: group}, []string{first, "other", first, "other"}, []bool{true, false, true, false}, false},
		{dlq.Filter{Group: group}, []string{first, colliding}, []bool{true, true}, true},
		{dlq.Filter{Group: group, Origin: first}, []string{first, colliding}, []bool{true, false}, false},
		{dlq.Filter{Origin: "other"}, []string{first, "other"}, []bool{false, true}, false},
	} {
		m := dlq.NewMatcher(test.filter)
		for i, origin := range test.origins {
			require.Equal(t, test.want[i], m.Matches(&adminapi.Message{Headers: []adminapi.Header{
				{Name: dlq.HeaderOrigin, Value: "/queue/" + origin},
				{Name: dlq.HeaderKind, Value: string(dlq.Expired)},
				{Name: dlq.HeaderReason, Value: "expired"},
			}}), "%v %s", test.filter, origin)
		}
		require.Equal(t, test.ambiguous, m.IsAmbiguous(), test)
	}
}
