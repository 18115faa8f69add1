package queue

import (
	"context"
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/page"
)

// maxInputLength limits a search and the name of a target, in characters.
const maxInputLength = 1000

func (p *Page) promptSearch(list *messageList) tea.Cmd {
	return p.ctx.OpenDialog(&dialog.Prompt{
		Title: "search in " + p.label(),
		Input: dialog.NewInput(list.Filter().String(), maxInputLength),
		Text: "Enter text to find in the ID, headers or body. To use a selector, type = first, for example: =amount > 100. " +
			"Leave empty to show all messages.",
		OnSubmit: func(text string) tea.Cmd { return list.SetFilter(strings.TrimSpace(text)) },
	})
}

func (p *Page) promptPublish() tea.Cmd {
	name := p.name
	return p.ctx.OpenDialog(&dialog.Prompt{
		Title: "publish to " + p.label(),
		Input: dialog.NewVerbatimInput(),
		Text:  "Type or paste the message body. The message is persistent.",
		OnSubmit: func(text string) tea.Cmd {
			if text == "" {
				return p.ctx.Status.Info("not published: the message body is empty")
			}
			return p.ctx.Change(data.ListTimeout, func(ctx context.Context, q page.Queues) (string, error) {
				id, err := q.Publish(ctx, name, text)
				return "published " + id, err
			}, p.reload)
		},
	})
}
