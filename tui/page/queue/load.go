package queue

import (
	"cmp"
	"path/filepath"
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/operation"
	"baton/tui/page"
)

func (p *Page) loadBinding() keymap.Binding {
	return keymap.Binding{
		Keys:     []string{page.LoadKey},
		Label:    "load",
		Help:     "send the messages of a saved file",
		Mutates:  true,
		Disabled: keymap.Unless(p.ctx.ExportDisabled() == "", "this console cannot read files"),
		Run:      p.promptLoad,
	}
}

// promptLoad asks for a file and a queue, and then for confirmation. It proposes each file of the last save with its
// queue, until that file is loaded.
func (p *Page) promptLoad() tea.Cmd {
	var saved operation.SavedFile
	if len(p.ctx.Saved) > 0 {
		saved = p.ctx.Saved[0]
	}
	shown := escape.ParseName(cmp.Or(p.name, p.list.Selected(p.ctx.Snap)))
	if destination.QueueNamed(shown).IsSubscription() {
		shown = ""
	}
	return p.ctx.OpenDialog(&dialog.Prompt{
		Title: "load messages",
		Input: dialog.NewInput(saved.Path, maxInputLength),
		Text:  "Enter the path of a file that the key w or baton queue export has written.",
		OnSubmit: func(path string) tea.Cmd {
			path = strings.TrimSpace(path)
			if rest, ok := strings.CutPrefix(path, "~/"); ok && p.ctx.Home != "" {
				path = filepath.Join(p.ctx.Home, rest)
			}
			switch path {
			case "":
				return p.ctx.Status.Info("not loaded: the path is empty")
			case saved.Path:
				return p.promptLoadTarget(saved)
			}
			return p.promptLoadTarget(operation.SavedFile{Path: path, Queue: shown})
		},
	})
}

func (p *Page) promptLoadTarget(f operation.SavedFile) tea.Cmd {
	return p.ctx.OpenDialog(&dialog.Prompt{
		Title: "load messages",
		Input: dialog.NewInput(escape.Name(f.Queue), maxInputLength),
		Text:  "Enter the target queue. A question with the count follows.",
		OnSubmit: func(text string) tea.Cmd {
			var err error
			if f.Queue, err = destination.ParseQueue(escape.ParseName(strings.TrimSpace(text))); err != nil {
				return p.ctx.Status.Error("not loaded: " + err.Error())
			}
			return p.ctx.Ask("load messages", operation.Load(f, p.ctx.Queues), func(r operation.Result) tea.Cmd {
				if r.Changed {
					p.ctx.Loaded(f.Path)
				}
				return p.reloadAfter(r)
			})
		},
	})
}
