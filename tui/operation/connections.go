package operation

import (
	"context"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// Disconnect returns the plan that closes connections, and blocks their clients for blockFor unless that is 0. everyone
// holds all connections of the leader.
func Disconnect(targets, everyone []adminapi.Connection, blockFor time.Duration) *Plan {
	const noun = "connection"
	subject := describeConnection(targets[0])
	command := Command{name: "client disconnect", operands: []string{strconv.FormatUint(targets[0].ID, 10)}, more: len(targets) - 1}
	var text []string
	if len(targets) > 1 {
		shared := sharedFilter(targets)
		subject = textfmt.Count(len(targets), noun) + shared.Describe()
		text = examples(targets, describeConnection)
		if flags := filterFlags(shared); flags != nil && countMatches(everyone, shared) == len(targets) {
			command = Command{name: command.name, flags: flags}
		}
	}
	text = append(text, textfmt.Count(sets.CountUnacked(targets), "unacknowledged message")+" will be redelivered.")
	if blockFor > 0 {
		command.flags = append(command.flags, "--keep-out", blockFor.String())
		text = append(text, sets.DescribeBlock(targets, everyone)+" It lasts "+textfmt.CoarseDuration(blockFor)+".")
	} else {
		text = append(text, "Most clients reconnect immediately.")
	}
	run := func(ctx context.Context, admin *adminapi.Client, report Report) Result {
		list, err := sets.Disconnect(ctx, admin, targets, blockFor, report.countItems(len(targets), noun))
		t := tallyOf(list, noun, describeConnection)
		r := t.result(ctx, "disconnected", err)
		closed := list.Count(sets.Done)
		if closed == len(targets) {
			r.Summary = "disconnected " + subject
		}
		if blockFor > 0 && closed > 0 {
			r.Summary += "; blocked for " + textfmt.CoarseDuration(blockFor)
		}
		r.Left = append(r.Left, t.describe("Had already ended, and may reconnect:", sets.Gone)...)
		return r
	}
	return &Plan{Title: "disconnect " + subject, Text: text, Command: command, Subject: strconv.Itoa(len(targets)), Run: run}
}

func describeConnection(c adminapi.Connection) string {
	return escape.Text(strings.TrimSpace(c.DisplayName() + " " + c.Remote))
}

// sharedFilter returns the login and the host that all connections have, if any.
func sharedFilter(list []adminapi.Connection) sets.ConnectionFilter {
	remote, _ := netip.ParseAddrPort(list[0].Remote) // an invalid address selects no host
	user, host := sets.ConnectionFilter{User: list[0].Login}, sets.ConnectionFilter{Host: remote.Addr().Unmap()}
	var shared sets.ConnectionFilter
	if countMatches(list, user) == len(list) {
		shared.User = user.User
	}
	if countMatches(list, host) == len(list) {
		shared.Host = host.Host
	}
	return shared
}

func countMatches(list []adminapi.Connection, f sets.ConnectionFilter) (n int) {
	for i := range list {
		if f.Matches(list[i]) {
			n++
		}
	}
	return n
}

// filterFlags returns the flags of a filter, or nil if it matches everything.
func filterFlags(f sets.ConnectionFilter) (flags []string) {
	if f.User != "" {
		flags = append(flags, "--user", escape.ShellQuote(f.User))
	}
	if f.Host.IsValid() {
		flags = append(flags, "--host", escape.ShellQuote(f.Host.String()))
	}
	return flags
}
