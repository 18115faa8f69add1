package queue

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/operation"
	"baton/tui/page"
)

// queueList describes the list of queues.
func (p *Page) queueList() page.List {
	cursor := p.list.Cursor(p.ctx.Snap)
	targets := func() []string { return page.Keys(cursor.TargetKeys(), escape.ParseName) }
	remove := deleteBinding("delete with all messages", func() tea.Cmd {
		return p.ctx.Ask("delete queues", operation.DeleteQueues(targets()), p.reloadAfter)
	})
	remove.Disabled = p.ctx.Live.MissingRole("admin")
	return page.List{Cursor: cursor, Noun: "queue", Actions: append(p.queueActions(targets), remove), Others: keymap.Map{p.loadBinding()}}
}

// messageList describes the messages of the open queue.
func (p *Page) messageList() page.List {
	targets := func() operation.Messages {
		m := operation.Messages{Queues: p.openQueues()}
		all := p.cursor.AllMatches()
		if all == nil {
			m.Listed = page.Targets(&p.cursor, p.result.Messages)
			return m
		}
		m.End = all.End
		m.Filter = p.browseRequest().Filter
		if p.group != nil {
			m.Filter.Group = p.group.ID
		}
		return m
	}
	var notes []string
	if p.group != nil || p.search != "" || p.cursor.HasMarks() {
		notes = []string{"The purge is not limited to the marks, the group or the search results."}
	}
	return page.List{
		Cursor:  &p.cursor,
		Noun:    "message",
		Hidden:  func() bool { return p.err != "" || p.ctx.HiddenList(p.loadedAt) != "" },
		Paged:   true,
		Actions: p.messageActions(&p.cursor, targets),
		Others:  keymap.Map{p.purgeBinding(p.openQueues, notes...), p.pauseBinding(p.openQueues), p.loadBinding()},
	}
}

// groupList describes the groups of dead letters in the open queue.
func (p *Page) groupList() page.List {
	targets := func() operation.Messages {
		return operation.Messages{Queues: p.openQueues(), Groups: page.Targets(&p.groupCursor, p.groups)}
	}
	return page.List{
		Cursor:  &p.groupCursor,
		Noun:    "group",
		Hidden:  func() bool { return p.listedGroups() == nil },
		Actions: p.messageActions(&p.groupCursor, targets),
		Others:  keymap.Map{p.loadBinding()},
	}
}

// openQueues returns the unescaped name of the open queue.
func (p *Page) openQueues() []string { return []string{escape.ParseName(p.name)} }

// queueActions returns the bindings that affect whole queues. targets returns their unescaped names.
func (p *Page) queueActions(targets func() []string) keymap.Map {
	messages := func() operation.Messages { return operation.Messages{Queues: targets()} }
	resume := keymap.Binding{
		Keys:    []string{"u"},
		Label:   "resume",
		Help:    "resume delivery, also if only some are paused",
		Mutates: true,
		Run:     func() tea.Cmd { return p.setPaused(targets(), false) },
	}
	return append(p.transferActions(&page.Cursor{}, messages), p.pauseBinding(targets), resume, p.purgeBinding(targets))
}

// messageActions returns the bindings that affect the messages of a list with the given cursor.
func (p *Page) messageActions(cursor *page.Cursor, targets func() operation.Messages) keymap.Map {
	return append(p.transferActions(cursor, targets), deleteBinding("delete the messages", func() tea.Cmd {
		return p.ctx.Ask("delete messages", operation.Purge(targets()), p.updateMarksAfter(cursor))
	}))
}

// transferActions returns the bindings that save, move and retry messages.
func (p *Page) transferActions(cursor *page.Cursor, targets func() operation.Messages) keymap.Map {
	return keymap.Map{
		{
			Keys:     []string{"w"},
			Label:    "save",
			Help:     "export the messages to a file",
			Disabled: p.ctx.ExportDisabled(),
			Run:      func() tea.Cmd { return p.save(targets(), p.updateMarksAfter(cursor)) },
		},
		{
			Keys:    []string{"M"},
			Label:   "move",
			Help:    "move the messages to another queue",
			Mutates: true,
			Run:     func() tea.Cmd { return p.promptMove(targets(), cursor.AllMatches(), p.updateMarksAfter(cursor)) },
		},
		{
			Keys:     []string{"R"},
			Label:    "retry",
			Help:     "return dead letters to their origins",
			InFooter: p.showGroups,
			Mutates:  true,
			Run: func() tea.Cmd {
				return p.ctx.Ask("retry dead letters", operation.Retry(targets()), p.updateMarksAfter(cursor))
			},
		},
	}
}

func deleteBinding(help string, run func() tea.Cmd) keymap.Binding {
	return keymap.Binding{Keys: []string{"D"}, Label: "delete", Help: help, Mutates: true, Run: run}
}

func (p *Page) purgeBinding(queues func() []string, notes ...string) keymap.Binding {
	return keymap.Binding{
		Keys:    []string{"P"},
		Label:   "purge",
		Help:    "delete all ready messages of the queue",
		Mutates: true,
		Run: func() tea.Cmd {
			return p.ctx.Ask("purge", operation.Purge(operation.Messages{Queues: queues()}, notes...), p.reloadAfter)
		},
	}
}

// pauseBinding returns the binding that pauses queues, or resumes them if all of them are paused.
func (p *Page) pauseBinding(queues func() []string) keymap.Binding {
	toggle := func() tea.Cmd {
		paused := map[string]bool{}
		for i := range p.ctx.Live.Queues {
			if q := &p.ctx.Live.Queues[i]; q.Paused {
				paused[escape.ParseName(q.Name)] = true
			}
		}
		names := queues()
		return p.setPaused(names, slices.ContainsFunc(names, func(name string) bool { return !paused[name] }))
	}
	return keymap.Binding{Keys: []string{"Z"}, Label: "pause", Help: "pause or resume delivery from the queue", Mutates: true, Run: toggle}
}

// setPaused pauses or resumes queues. It asks first, unless it resumes a single queue or pauses one in a demo.
func (p *Page) setPaused(queues []string, paused bool) tea.Cmd {
	plan := operation.SetPaused(queues, paused)
	if len(queues) == 1 && (!paused || p.ctx.Launched) {
		return p.ctx.Start(plan, p.reloadAfter)
	}
	return p.ctx.ConfirmPlan(plan, p.reloadAfter)
}

// promptMove asks for a target queue, and then for confirmation. all is the mark that m describes, or nil.
func (p *Page) promptMove(m operation.Messages, all *page.AllMatches, done page.Done) tea.Cmd {
	return p.ctx.OpenDialog(&dialog.Prompt{
		Title: "move messages",
		Input: dialog.NewInput("", maxInputLength),
		Text:  "Enter the target queue. Leave empty to return dead letters to their origins. A question with the count follows.",
		OnSubmit: func(text string) tea.Cmd {
			if all != nil { // an action that has ended during the prompt may have set the bound
				m.End = all.End
			}
			if text = strings.TrimSpace(text); text == "" {
				return p.ctx.Ask("retry dead letters", operation.Retry(m), done)
			}
			target, err := destination.ParseQueue(escape.ParseName(text))
			if err != nil {
				return p.ctx.Status.Error("not moved: " + err.Error())
			}
			return p.ctx.Ask("move messages", operation.Move(m, target), done)
		},
	})
}

// save exports messages. The files of several queues have a directory of their own, and the names of their queues.
func (p *Page) save(m operation.Messages, done page.Done) tea.Cmd {
	dir, name := p.ctx.ExportDir, "messages-"+p.ctx.Live.At.Format("20060102-150405")
	create := func(queue string, fill func(io.Writer) error) (string, error) {
		if len(m.Queues) == 1 {
			return page.CreateFile(dir, name, operation.ExportExt, fill)
		}
		return page.CreateFile(filepath.Join(dir, name), fmt.Sprintf("queue-%.200s", url.QueryEscape(queue)), operation.ExportExt, fill)
	}
	return p.ctx.Start(operation.Export(m, create), func(r operation.Result) tea.Cmd {
		p.saved = cmp.Or(r.Saved, p.saved)
		return done(r)
	})
}

// reloadAfter implements [page.Done].
func (p *Page) reloadAfter(r operation.Result) tea.Cmd {
	if !r.Changed {
		return nil
	}
	return p.reloadAfterChange()
}

// updateMarksAfter is like reloadAfter for an action on the marks of a cursor. The mark of all matches ends with its messages.
// Until then, it covers only those that the first action has seen.
func (p *Page) updateMarksAfter(cursor *page.Cursor) page.Done {
	all := cursor.AllMatches()
	return func(r operation.Result) tea.Cmd {
		switch {
		case all == nil || all != cursor.AllMatches():
		case r.Changed && len(r.Left) == 0:
			cursor.Unmark()
			cursor.Select("")
		case all.End == nil:
			all.End = r.End
		}
		return p.reloadAfter(r)
	}
}
