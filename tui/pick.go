package tui

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/data"
)

// messages counts them for people.
func messages(n int) string {
	if n == 1 {
		return "1 message"
	}
	return fmt.Sprintf("%d messages", n)
}

// searchMax bounds what is searched for, in characters.
const searchMax = 1000

func (m *Model) askSearch() {
	p := m.queuePage()
	m.open(&ask{title: "search in " + p.Queue(), text: "A text that the id, a header or the body has; or = and a selector, as in =customer = '4711'. Nothing shows all messages.",
		input: newInput(p.Search(), searchMax), run: func(m *Model, text string) {
			p.SetSearch(text)
			m.browse(true)
		}})
}

// askDelete removes what is picked if the answer is yes.
func (m *Model) askDelete() {
	name, refs := m.queuePage().Queue(), m.queuePage().Picked()
	if len(refs) == 0 {
		m.say("the queue shows no message to delete", false)
		return
	}
	remove := &action{ID: "queue.deleted", Mutates: true, Run: func(m *Model) {
		q := m.cfg.Queues
		m.queuePage().Unmark()
		m.change(func(ctx context.Context) (string, error) {
			p, err := q.Purge(ctx, name, refs)
			return progressText("deleted", p), err
		})
	}}
	m.open(&confirm{title: fmt.Sprintf("delete %s of %s", messages(len(refs)), name), text: []string{"Gone for good, but for what consumers have: that stays."},
		action: remove, target: m.target, word: m.confirmWord(name), typed: newInput("", nameMax)})
}

// pauseQueue stops deliveries from the open queue, or lets them go on.
func (m *Model) pauseQueue() {
	name, q := m.queuePage().Queue(), m.cfg.Queues
	row := m.live.QueueByName(name)
	paused := row != nil && row.Paused
	m.change(func(ctx context.Context) (string, error) {
		text := "deliveries from " + name + " have stopped, consumers keep what they have; Z lets them go on"
		if paused {
			text = "deliveries from " + name + " go on"
		}
		return text, q.Pause(ctx, name, !paused)
	})
}

// fetchedMsg is what was picked, a line of JSON each.
type fetchedMsg struct {
	count int
	lines []byte
	err   error
}

// fetch reads the picked messages whole, to write them to a file.
func (m *Model) fetch() {
	name, refs, q, parent := m.queuePage().Queue(), m.queuePage().Picked(), m.cfg.Queues, m.ctx
	if !m.mayWrite() {
		return
	}
	m.cmds = append(m.cmds, func() tea.Msg {
		ctx, cancel := context.WithTimeout(parent, queueTimeout)
		defer cancel()
		var out bytes.Buffer
		enc, got := json.NewEncoder(&out), fetchedMsg{}
		for _, ref := range refs {
			x, found, err := data.Fetch(ctx, q, name, ref)
			if err == nil && found {
				got.count++
				err = enc.Encode(x)
			}
			if err != nil {
				return fetchedMsg{err: err}
			}
		}
		got.lines = out.Bytes()
		return got
	})
}

func (m *Model) fetched(msg fetchedMsg) {
	switch {
	case msg.err != nil:
		m.say(msg.err.Error(), true)
	case msg.count == 0:
		m.say("nothing was written: the messages are gone", false)
	default:
		m.save("messages-"+m.live.At.Format("20060102-150405"), []file{{".json", msg.lines}})
	}
}
