// Package policy implements the screen that shows the policy in force for one queue.
package policy

import (
	"cmp"
	"context"
	"slices"
	"time"

	"baton/cmd/baton/docs"
	"baton/node/adminapi"
	rules "baton/node/broker/policy"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/style"
)

// Screen is the registry entry of this screen. The item of a link is a queue.
var Screen = page.ListScreen(page.Screen{Name: page.PolicyScreen, Help: "policy of a queue, as in :policy orders"}, open)

var explanation = dialog.Explanation{
	Title: "policy",
	Text: "This screen shows the settings that the leader applies to one queue. " +
		"They come from the first rule under destinations in its configuration file that matches the queue. " +
		"The settings that differ from Baton's defaults come first.",
}

type setting = adminapi.PolicySetting

func open(ctx *page.Context, link page.Link) *page.List[setting] {
	const noQueue = "Name a queue, as in :policy orders, or select one on screen 6 and press " + page.PolicyKey + "."
	l := page.NewList(ctx, page.ListSpec[setting]{
		Title:       "policy",
		Noun:        "setting",
		Explanation: explanation,
		Refusal:     func() string { return cmp.Or(ctx.Live.MissingRole("operate"), keymap.Unless(link.Item != "", noQueue)) },
		Interval:    5 * time.Second, // a reload of the configuration can change the limits
		Fetch: func(ctx context.Context, q page.Query[setting]) (page.Fetched[setting], error) {
			return fetch(ctx, q.Queues, link.Item)
		},
		Key:     func(s setting) string { return s.Key },
		Texts:   func(s setting) []string { return []string{s.Key, s.Value} },
		Table:   func(list []setting, _ int) component.Table { return table(ctx.Theme, list) },
		Details: func(s setting, w int) []string { return component.Paragraph(ctx.Theme, style.Text, "", describe(s), w) },
		Copy:    func(s setting) string { return s.Key + ": " + s.Value },
	})
	if link.Item != "" {
		l.Subtitle = "of " + component.Clean(data.QueueLabel(link.Item))
	}
	return l
}

// fetch returns the settings of a queue, with the changed ones first.
func fetch(ctx context.Context, from page.Queues, queue string) (page.Fetched[setting], error) {
	policy, err := from.QueuePolicy(ctx, queue)
	changed := slices.DeleteFunc(slices.Clone(policy.Settings), func(s setting) bool { return s.Value == s.Default })
	defaults := slices.DeleteFunc(policy.Settings, func(s setting) bool { return s.Value != s.Default })
	result := page.Fetched[setting]{Rows: append(changed, defaults...), Note: "No rule matches, so the defaults apply."}
	if policy.Rule != "" {
		result.Note = "Rule: " + policy.Rule
	}
	return result, err
}

// table returns the table of settings. It names a default only if the value differs.
func table(theme style.Theme, list []setting) component.Table {
	t := component.Table{Columns: []component.Column{{Title: "KEY", Width: 26}, {Title: "VALUE"}, {Title: "DEFAULT", Width: 18}}}
	for _, s := range list {
		row := []string{s.Key, s.Value, ""}
		if s.Value != s.Default {
			row = []string{s.Key, theme.Paint(style.Accent, s.Value), s.Default}
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// describe returns the manual's description of a setting.
func describe(s setting) string {
	for _, key := range rules.Keys() {
		if key.Name == s.Key {
			return s.Key + ": " + docs.PlainText(key.Description)
		}
	}
	return ""
}
