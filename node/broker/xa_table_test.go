package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/xa"
	"baton/store/index"
	"baton/store/record"
)

// stubTransaction sends one message to the queue "q".
type stubTransaction struct{ ends []proposal.End }

func (x *stubTransaction) Seal() ([]byte, error) {
	p := &proposal.Proposal{}
	p.Add(record.TypeEnqueue, record.Enqueue{Queue: "q", Message: record.Message{ID: "m"}}.AppendTo, 256)
	b := p.TakeBatch()
	return b.Seal(0, 0, 0, time.Now(), b.BodyChecksum()), nil
}

func (x *stubTransaction) SetTopicSends(string)                  {}
func (x *stubTransaction) ReleaseBatch()                         {}
func (x *stubTransaction) HoldAcks(string, uint8, []index.Entry) {}
func (x *stubTransaction) End(o proposal.Outcome)                { x.ends = append(x.ends, o.End) }

type stubQueues struct{}

func (stubQueues) NewTransaction() xa.Transaction                      { return &stubTransaction{} }
func (stubQueues) Reserve(*proposal.Proposal, string, *record.Message) {}

var annsBranch = xa.Branch{Login: "ann", Name: "x"}

func TestPreparedTransactionIsCommittedInNextTerm(t *testing.T) {
	log := brokertest.NewLog()
	p := &proposal.Proposal{}
	table := xa.NewTable(log.Term(t), stubQueues{}, 1)
	require.NoError(t, table.Prepare(p, annsBranch, &stubTransaction{}, ""))
	p.Submit(log)
	require.ErrorContains(t, table.Prepare(&proposal.Proposal{}, xa.Branch{Name: "y"}, &stubTransaction{}, ""), "maximum of 1")
	require.Zero(t, log.Depth("q"))

	table = xa.NewTable(log.Term(t), stubQueues{}, 1)
	p = &proposal.Proposal{}
	require.NoError(t, table.Recover())
	found, err := table.Resolve("x@ann")
	require.NoError(t, err)
	_, err = table.Decide(t.Context(), p, found, true)
	require.NoError(t, err)
	p.Submit(log)
	require.Equal(t, 1, log.Depth("q"))
	require.Empty(t, table.List())
}

func TestRefusedPrepareRollsBack(t *testing.T) {
	table := xa.NewTable(brokertest.NewLog().Term(t), stubQueues{}, 1)
	p := &proposal.Proposal{}
	x := &stubTransaction{}
	require.NoError(t, table.Prepare(p, annsBranch, x, ""))
	p.End(proposal.Outcome{End: proposal.Refused})
	require.Equal(t, []proposal.End{proposal.Refused}, x.ends)
	require.False(t, table.IsPrepared(annsBranch))
}
