package lesson

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"baton/node/adminapi"
)

// stateWithCopies returns a cluster that n1 leads in epoch 1. The nodes joined in the order of their names. A
// begins at position 100, and the nodes with the given numbers have it.
func stateWithCopies(nodes int, record ClientRecord, copies ...int) *State {
	s := &State{Message: MessageState{ClientRecord: record, Appends: []Append{{Epoch: 1, Position: 100}}}}
	for i := range nodes {
		n := Node{ID: fmt.Sprint("n", i+1), Up: true}
		n.Status.Epoch = 1
		n.Status.Epochs = []adminapi.EpochStart{{Epoch: 1}}
		n.Status.Positions.Flush = 100
		n.Status.ZooKeeper.Eid = fmt.Sprint(i)
		s.Nodes = append(s.Nodes, n)
	}
	s.Nodes[0].Status.Role = adminapi.RoleLeader
	for _, number := range copies {
		s.Nodes[number-1].Status.Positions.Flush = 200
	}
	return s
}

func TestOtherRecordAtThePositionIsNotTheMessage(t *testing.T) {
	s := stateWithCopies(3, ClientRecord{}, 1, 2)
	s.Nodes[1].Status.Epochs = []adminapi.EpochStart{{Epoch: 1}, {Epoch: 2, Start: 100}}
	assert.True(t, s.HasMessage("n1"))
	assert.False(t, s.HasMessage("n2"))
	assert.False(t, s.HasMessage("n3"))
}

func TestLosersOfATieGetTheMessageFirst(t *testing.T) {
	assert.Equal(t, []string{"n4", "n5"}, stateWithCopies(5, ClientRecord{}, 1).nextHolders())
	s := stateWithCopies(5, ClientRecord{}, 1, 4, 5)
	s.Nodes[4].Up = false
	assert.Equal(t, []string{"n3", "n4"}, s.nextHolders())
}

func TestRightAnswerDependsOnStageAndNode(t *testing.T) {
	sent := ClientRecord{Sends: 1}
	delivered := ClientRecord{Sends: 1, Receipt: true, Deliveries: 1}
	acknowledged := ClientRecord{Sends: 1, Receipt: true, Deliveries: 1, Acknowledged: true}
	for _, c := range []struct {
		state        *State
		node, answer string
	}{
		{stateWithCopies(3, ClientRecord{}), "n1", "A can be sent to a new leader"},
		{stateWithCopies(3, sent, 1), "n1", "A is gone, unless it is resent"},
		{stateWithCopies(3, sent, 1, 3), "n1", "n3 leads, and A survives"},
		{stateWithCopies(3, sent, 1, 3), "n3", "n1 leads, and A can be confirmed"},
		{stateWithCopies(3, delivered, 1, 3), "n1", "n3 leads, and A is delivered again"},
		{stateWithCopies(3, delivered, 1, 3), "n2", "n1 leads, and A is not delivered again"},
		{stateWithCopies(5, acknowledged, 1, 4, 5), "n1", "n4 or n5 leads, and A is not delivered again"},
		{stateWithCopies(3, acknowledged, 1, 2, 3), "n1", "A is not delivered again"},
	} {
		_, choices, whyWrong := c.state.forecastKill(c.node).question(c.node, c.node == "n1")
		assert.Equal(t, c.answer, choices[0])
		for i := 1; i < len(choices); i++ {
			assert.NotContains(t, whyWrong[:i], whyWrong[i], "%q has its own reason", choices[i])
		}
	}
}

// A kill can discard the receipt of an acknowledgement that a majority has stored.
func TestCommittedAcknowledgementNeedsNoRedelivery(t *testing.T) {
	s := stateWithCopies(3, ClientRecord{Sends: 1, Receipt: true, Deliveries: 1, DeliveryEpoch: 1}, 1, 2, 3)
	s.Nodes[0].Status.Epoch = 2
	assert.Equal(t, []move{moveDeliver, moveAcknowledge}, s.plan())
	s.Nodes[0].Status.Counters.Acked = 1
	assert.Empty(t, s.plan())
}
