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

// actions creates the bindings that change queues and their messages.
type actions struct {
	ctx    *page.Context
	reload func() tea.Cmd // reloads the visible list after a change
}

// queueList describes the actions on the list of queues.
func (p *Page) queueList() page.RowActions {
	cursor := p.list.Cursor(p.ctx.Snap)
	targets := func() []string { return page.Keys(cursor.TargetKeys(), escape.ParseName) }
	remove := deleteBinding("delete with all messages", func() tea.Cmd {
		return p.ctx.Ask("delete queues", operation.DeleteQueues(targets()), p.reloadAfter)
	})
	remove.Disabled = p.ctx.Live.MissingRole("admin")
	keys := append(p.queueActions(targets), remove)
	return page.RowActions{Cursor: cursor, Noun: "queue", Actions: keys, Others: keymap.Map{p.loadBinding()}}
}

// queueActions returns the bindings that affect whole queues. targets returns their unescaped names.
func (p *actions) queueActions(targets func() []string) keymap.Map {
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
func (p *actions) messageActions(cursor *page.Cursor, targets func() operation.Messages) keymap.Map {
	return append(p.transferActions(cursor, targets), deleteBinding("delete the messages", func() tea.Cmd {
		return p.ctx.Ask("delete messages", operation.Purge(targets()), cursor.Done(p.reload))
	}))
}

// transferActions returns the bindings that save, move and retry messages.
func (p *actions) transferActions(cursor *page.Cursor, targets func() operation.Messages) keymap.Map {
	return keymap.Map{
		{
			Keys:     []string{"w"},
			Label:    "save",
			Help:     "export the messages to a file",
			Disabled: cmp.Or(p.ctx.Live.MissingRole("operate"), p.ctx.ExportDisabled()),
			Run:      func() tea.Cmd { return p.save(targets(), cursor.Done(p.reload)) },
		},
		{
			Keys:    []string{"M"},
			Label:   "move",
			Help:    "move the messages to another queue",
			Mutates: true,
			Run:     func() tea.Cmd { return p.promptMove(targets(), cursor.AllMatches(), cursor.Done(p.reload)) },
		},
		{
			Keys:    []string{"R"},
			Label:   "retry",
			Help:    "return dead letters to their origins",
			Mutates: true,
			Run: func() tea.Cmd {
				return p.ctx.Ask("retry dead letters", operation.Retry(targets()), cursor.Done(p.reload))
			},
		},
	}
}

func deleteBinding(help string, run func() tea.Cmd) keymap.Binding {
	return keymap.Binding{Keys: []string{"D"}, Label: "delete", Help: help, Mutates: true, Run: run}
}

func (p *actions) purgeBinding(queues func() []string, notes ...string) keymap.Binding {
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
func (p *actions) pauseBinding(queues func() []string) keymap.Binding {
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
func (p *actions) setPaused(queues []string, paused bool) tea.Cmd {
	plan := operation.SetPaused(queues, paused)
	if len(queues) == 1 && (!paused || p.ctx.Launched) {
		return p.ctx.Start(plan, p.reloadAfter)
	}
	return p.ctx.ConfirmPlan(plan, p.reloadAfter)
}

// promptMove asks for a target queue, and then for confirmation. all is the mark that m describes, or nil.
func (p *actions) promptMove(m operation.Messages, all *page.AllMatches, done page.Done) tea.Cmd {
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
func (p *actions) save(m operation.Messages, done page.Done) tea.Cmd {
	dir, name := p.ctx.ExportDir, "messages-"+p.ctx.Live.At.Format("20060102-150405")
	create := func(queue string, fill func(io.Writer) error) (string, error) {
		if len(m.Queues) == 1 {
			return page.CreateFile(dir, name, operation.ExportExt, fill)
		}
		return page.CreateFile(filepath.Join(dir, name), fmt.Sprintf("queue-%.200s", url.QueryEscape(queue)), operation.ExportExt, fill)
	}
	return p.ctx.Start(operation.Export(m, create), done)
}

// reloadAfter implements [page.Done].
func (p *actions) reloadAfter(r operation.Result) tea.Cmd {
	if !r.Changed {
		return nil
	}
	return p.reload()
}
