package admin_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func (f *fakeOperator) RemoveScheduleSet(_ context.Context, ids []string) (map[string]int, error) {
	f.refs = ids
	return map[string]int{"a": 2, "c": 1}, f.err
}

func TestScheduleSet(t *testing.T) {
	f := &fakeOperator{}
	c, _ := startWith(t, &fakeNode{}, f, "")
	var tooMany []string
	for i := range adminapi.ScheduleSetMax + 1 {
		tooMany = append(tooMany, fmt.Sprint(i))
	}
	for _, ids := range [][]string{nil, {}, {"a", ""}, {"a", "a"}, tooMany} {
		_, err := c.RemoveScheduleSet(t.Context(), adminapi.ScheduleSet{IDs: ids})
		require.Equal(t, adminapi.CodeBadRequest, adminapi.CodeOf(err))
	}
	set := adminapi.ScheduleSet{IDs: []string{"a", "b", "c"}}
	_, err := c.Preview().RemoveScheduleSet(t.Context(), set)
	require.ErrorContains(t, err, "dry_run")
	require.Nil(t, f.refs)

	result, err := c.RemoveScheduleSet(t.Context(), set)
	require.NoError(t, err)
	require.Equal(t, set.IDs, f.refs)
	require.Equal(t, adminapi.ScheduleSetResult{Deleted: 3, Missing: []string{"b"}}, result)
}

func TestFailedScheduleSetReportsNoSuccess(t *testing.T) {
	c, _ := startWith(t, &fakeNode{}, &fakeOperator{err: errors.New("broken")}, "")
	_, err := c.RemoveScheduleSet(t.Context(), adminapi.ScheduleSet{IDs: []string{"a", "b"}})
	require.ErrorContains(t, err, "broken")
}
