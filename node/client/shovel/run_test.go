package shovel

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

type batches = [][]Copy[string]

// A script is a source that delivers fixed batches, and a target that stores everything.
type script struct {
	batches                      batches // an empty batch stands for an idle source
	left                         []adminapi.Backlog
	receiveErr, ackErr, checkErr error  // receiveErr follows the last batch
	onStore                      func() // may be nil

	stored, acked string // the keys, without separators
}

// copiesOf returns one copy for each letter, which is its key.
func copiesOf(keys string) (copies []Copy[string]) {
	for key := range strings.SplitSeq(keys, "") {
		copies = append(copies, Copy[string]{Key: key, Queue: "/queue/q"})
	}
	return copies
}

func (s *script) Receive(context.Context, time.Duration) (batch []Copy[string], err error) {
	if len(s.batches) == 0 {
		return nil, s.receiveErr
	}
	batch, s.batches = s.batches[0], s.batches[1:]
	return batch, nil
}

func (s *script) Ack(_ context.Context, copies []Copy[string]) error {
	for _, c := range copies {
		s.acked += c.Key
	}
	return s.ackErr
}

func (s *script) Backlog(context.Context) (Backlog, error) { return Backlog{Left: s.left}, s.checkErr }

func (s *script) Store(_ context.Context, copies []Copy[string]) (int, error) {
	for _, c := range copies {
		s.stored += c.Key
	}
	if s.onStore != nil {
		s.onStore()
	}
	return len(copies), nil
}

func TestRunAcknowledgesOnlyStoredCopies(t *testing.T) {
	failure := errors.New("failure")
	left := []adminapi.Backlog{{Messages: 1}}
	for name, x := range map[string]struct {
		script             script
		count              int
		stored, acked, err string
	}{
		"missing body":  {script{batches: batches{{{Key: "a"}, {Key: "b", Err: failure}, {Key: "c"}}}}, 0, "a", "a", "failure"},
		"loop":          {script{batches: batches{copiesOf("a"), {{Key: "b", SentWith: "a"}}}}, 0, "a", "a", "in a loop"},
		"refused ack":   {script{batches: batches{copiesOf("a"), copiesOf("b")}, ackErr: failure}, 0, "a", "a", "failure"},
		"ack in doubt":  {script{batches: batches{copiesOf("a"), copiesOf("ab")}, ackErr: ErrAckInDoubt}, 1, "a", "aa", ""},
		"failed source": {script{batches: batches{copiesOf("a")}, receiveErr: failure}, 0, "a", "a", "failure"},
		"failed check":  {script{checkErr: failure}, 0, "", "", "cannot check"},
		"late message":  {script{batches: batches{nil, copiesOf("a")}, left: left}, 0, "a", "a", ""},
		"late failure":  {script{batches: batches{nil}, left: left, receiveErr: failure}, 0, "", "", "failure"},
	} {
		s := &x.script
		_, err := Run(t.Context(), s, s, Options{Count: x.count})
		if x.err == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, x.err, name)
		}
		require.Equal(t, []string{x.stored, x.acked}, []string{s.stored, s.acked}, name)
	}
}

// ActiveMQ delivers the retained messages of a retroactive virtual topic to each new consumer.
func TestRunEndsIfTheSourceRepeatsStoredCopies(t *testing.T) {
	left := []adminapi.Backlog{{Messages: 1}}
	repeats := slices.Repeat(batches{nil, copiesOf("a")}, fruitlessChecksMax)
	s := &script{batches: slices.Concat(batches{copiesOf("a")}, repeats, batches{copiesOf("b")}, repeats, repeats), left: left}
	result, err := Run(t.Context(), s, s, Options{})
	require.NoError(t, err)
	require.Equal(t, "ab", s.stored)
	require.Equal(t, left, result.Backlog.Left)
	require.Len(t, s.batches, len(repeats)-1)
}

func TestCanceledRunReportsTheBacklogOnRequest(t *testing.T) {
	failure := errors.New("failure")
	for _, x := range []struct {
		opts    Options
		ackErr  error
		reports bool
	}{
		{Options{CheckOnCancel: true}, nil, true},
		{Options{CheckOnCancel: true}, failure, false},
		{Options{CheckOnCancel: true, Count: 1}, nil, false},
		{Options{}, nil, false},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		s := &script{batches: batches{copiesOf("a"), copiesOf("b")}, left: []adminapi.Backlog{{}}, ackErr: x.ackErr, onStore: cancel}
		result, err := Run(ctx, s, s, x.opts)
		require.ErrorIs(t, err, x.ackErr)
		require.Equal(t, "a", s.acked)
		require.Equal(t, x.reports, result.Backlog.Left != nil, x)
	}
}

func TestRecentKeysAreBounded(t *testing.T) {
	var keys recentKeys
	for i := range 2*recentKeysMin + 1 {
		keys.add(fmt.Sprint(i))
	}
	require.False(t, keys.has(fmt.Sprint(recentKeysMin-1)))
	require.True(t, keys.has(fmt.Sprint(recentKeysMin)))
	require.True(t, keys.has(fmt.Sprint(2*recentKeysMin)))
}
