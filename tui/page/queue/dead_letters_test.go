package queue

import (
	"context"
	"fmt"
	"testing"
	"time"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/dlq"
	"baton/node/health"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/page/pagetest"
)

// storedQueue is a fake leader whose queues all contain the same messages.
type storedQueue struct {
	pagetest.Queues
	messages []adminapi.Message
}

func (s *storedQueue) Browse(_ context.Context, _ string, b adminapi.Browse) (p adminapi.Page, _ error) {
	from := 0
	fmt.Sscanf(b.After, "4-%d", &from)
	for i := from; i < min(from+b.Limit, len(s.messages)); i++ {
		m := s.messages[i]
		m.Ref, m.ID, m.Sequence, m.BodySize, m.Persistent = fmt.Sprint("4-", i+1), fmt.Sprint("n1-1-", i+1), uint64(i+1), len(m.Text), true
		m.Text, m.Truncated = m.Text[:max(0, min(b.Body, len(m.Text)))], b.Body < len(m.Text)
		p.Messages = append(p.Messages, m)
		p.Next = m.Ref
		if i == len(s.messages)-1 {
			p.Next = ""
		}
	}
	return p, nil
}

// Connections returns no clients, so that Calls holds only changes.
func (s *storedQueue) Connections(context.Context, string) ([]adminapi.Connection, error) {
	return nil, nil
}

func deadLetters(t *testing.T, w, h int) (*pagetest.Driver, *storedQueue) {
	s := &storedQueue{}
	for _, x := range [][4]string{
		{"/queue/payments", "rejected by the consumer: NACK from pay-1", "nack", "NACK from pay-1"},
		{
			"/queue/orders",
			"java.lang.IllegalStateException: order 17 refers to a customer that the billing database does not contain",
			"poison-ack",
			"",
		},
		{"/queue/payments", "rejected by the consumer: NACK from pay-2", "nack", "NACK from pay-2"},
		{"/topic/prices", "the message expired", "expired", "expired"},
	} {
		s.messages = append(s.messages, adminapi.Message{
			Text:      "body",
			Timestamp: 1778762400000,
			Headers: []adminapi.Header{
				{Name: dlq.HeaderOrigin, Value: x[0]},
				{Name: dlq.HeaderCause, Value: x[1]},
				{Name: dlq.HeaderKind, Value: x[2]},
				{Name: dlq.HeaderReason, Value: x[3]},
				{Name: dlq.HeaderTime, Value: "1778762401000"},
			},
		})
	}
	d := pagetest.New(t, Screen, "healthy", w, h)
	s.Lists = s
	d.Context.Queues = s
	return d, s
}

func TestDeadLetterGolden(t *testing.T) {
	for _, size := range [][2]int{{80, 24}, {140, 40}} {
		d, _ := deadLetters(t, size[0], size[1])
		d.Send(page.OpenMsg{Item: "emails"}, page.Down).Golden("dead-letters")
		d.Send("o").Golden("dead-letter-groups")
	}
}

func TestAgeOfDeadLettersUsesTheClockOfTheLeader(t *testing.T) {
	d, _ := deadLetters(t, 80, 24)
	leader := d.Context.Live.LeaderNode()
	leader.Status.Now = leader.SeenAt.Add(5 * time.Hour)
	require.Contains(t, d.Send(page.OpenMsg{Item: "emails"}, "o").View(), " 5h01")
}

func TestRetryMovesOnlyTheSelectedGroup(t *testing.T) {
	d, s := deadLetters(t, 80, 24)
	d.Context.Launched = true
	require.NotContains(t, d.Send(page.OpenMsg{Item: "emails", Group: "payments"}, "enter").View(), "n1-1-2")
	question := d.Send("esc", "R").View()
	require.Regexp(t, `(?s)retry 2 messages from queue emails.*return to 1 queue \(payments\).*retry emails --group`, question)
	require.Empty(t, s.Calls)
	d.Send("y")
	require.Equal(t, []string{`move emails [4-1 4-3] to=""`}, s.Calls)
}

func TestPurgeWarnsAboutHiddenGroups(t *testing.T) {
	const warning = "The purge is not limited"
	d, _ := deadLetters(t, 80, 24)
	require.Contains(t, d.Send(page.OpenMsg{Item: "emails", Group: "payments"}, "enter", "P").View(), warning)
	d, _ = deadLetters(t, 80, 24)
	require.NotContains(t, d.Send(page.OpenMsg{Item: "emails"}, "P").View(), warning)
}

func TestAttachedConsoleConfirmsByName(t *testing.T) {
	for _, key := range []string{"Z", "P"} {
		d, s := deadLetters(t, 80, 24)
		d.Context.Launched = false
		d.Send(page.OpenMsg{Item: "orders"}, key, "y", "enter")
		require.Empty(t, s.Calls)
		d.Send(key, "orders", "enter")
		require.Len(t, s.Calls, 1)
	}

	q := &pagetest.Queues{}
	d := startSchedules(t, q)
	d.Context.Launched = false
	d.Send("D", "y", "enter")
	require.Empty(t, q.Calls)
	d.Send("D", "n1-1-3", "enter")
	require.Len(t, q.Calls, 1)
}

func TestFindDeadLetterQueue(t *testing.T) {
	s := &data.Snapshot{Queues: make([]data.QueueRow, 3)}
	require.Empty(t, findDeadLetterQueue(s))
	s.Queues[0].Name, s.Queues[1].Name, s.Queues[2].Name = "DLQ", "ActiveMQ.DLQ", "orders"
	s.Queues[0].DeadLetterQueue, s.Queues[1].DeadLetterQueue = true, true
	s.Queues[1].Depth, s.Queues[2].Depth = 1, 9
	require.Equal(t, "ActiveMQ.DLQ", findDeadLetterQueue(s))
	s.Problems = []health.Problem{{Kind: health.DeadLettering, Name: "failed", Origin: "orders"}}
	require.Equal(t, "failed", findDeadLetterQueue(s))
}

func TestConfirmationAcceptsLongNameInFull(t *testing.T) {
	for typed, want := range map[string]bool{
		"billing.invoices.europe": true,
		".invoices.europe":        true,
		"other.invoices.europe":   false,
	} {
		d, _ := deadLetters(t, 80, 24)
		d.Context.Launched = false
		accepted := false
		d.Context.Confirm("purge", nil, "billing.invoices.europe", func() tea.Cmd {
			accepted = true
			return nil
		})
		for _, r := range typed {
			d.Send(string(r))
		}
		d.Send("enter")
		require.Equal(t, want, accepted, typed)
	}
}
