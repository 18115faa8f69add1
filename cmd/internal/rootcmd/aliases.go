package rootcmd

import "baton/cmd/internal/cli"

// alias maps an older spelling of a command or a flag to the current one. Aliases are hidden from
// the help.
type alias struct {
	// The old spelling is a command, a flag, or a command and a flag. In the last case, the command
	// has its current name.
	old string
	// The new spelling is a command or a flag. A flag can have a fixed value after "=".
	new string
	// If unattended is true, the old spelling does not need --yes without a terminal.
	unattended bool
	// If lenient is true, flags that the new command lacks are ignored, as the old spelling did.
	lenient bool
}

// aliases holds every older spelling. A flag alias also covers its environment variable and
// configuration key. An old command that is now a command group, such as "node", is an alias only
// if no subcommand follows.
var aliases = []alias{
	{old: "queues", new: "queue list"},
	{old: "browse", new: "queue browse"},
	{old: "pause", new: "queue pause"},
	{old: "resume", new: "queue resume"},
	{old: "purge", new: "queue purge"},
	{old: "move", new: "queue move", unattended: true},
	{old: "forward", new: "queue forward"},
	{old: "migrate", new: "queue migrate"},
	{old: "subscriptions", new: "subscription list"},
	{old: "unsubscribe", new: "subscription delete"},
	{old: "schedules", new: "schedule list"},
	{old: "unschedule", new: "schedule delete"},
	{old: "transactions", new: "transaction list"},
	{old: "clients", new: "client list"},
	{old: "disconnect", new: "client disconnect"},
	{old: "init", new: "cluster init"},
	{old: "transfer", new: "cluster transfer-leader"},
	{old: "form", new: "cluster recover"},
	{old: "skip", new: "cluster skip-batch"},
	{old: "grow", new: "member add"},
	{old: "shrink", new: "member remove", unattended: true},
	{old: "replace", new: "member replace", unattended: true},
	{old: "node", new: "node run"},
	{old: "shutdown", new: "node stop", unattended: true},
	{old: "backup", new: "backup create"},
	{old: "restore", new: "backup restore"},
	{old: "user passcode", new: "user passwd"},
	{old: "cert", new: "cert issue"},
	{old: "audit", new: "audit list"},
	{old: "replay", new: "recording play"},
	{old: "report", new: "recording report"},
	{old: "zk", new: "dev zookeeper"},
	{old: "torture", new: "dev torture"},

	// Flags that have become commands. The value of --lesson becomes the argument.
	{old: "queue purge --delete", new: "queue delete"},
	{old: "queue move --back", new: "queue retry"},
	{old: "backup restore --check", new: "backup verify", lenient: true},
	{old: "demo --list-lessons", new: "lesson list", lenient: true},
	{old: "demo --lesson", new: "lesson start"},

	// Renamed flags.
	{old: "--json", new: "--output=" + cli.FormatLegacyJSON},
	{old: "node run --token-file", new: "--repl-token-file"},
	{old: "config check --token-file", new: "--repl-token-file"},
	{old: "cluster recover --discard-history", new: "--yes"},
}
