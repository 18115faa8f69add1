package rootcmd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"baton/cmd/internal/cli"
)

func TestUnknownCommandSuggestsOnlyWhatFits(t *testing.T) {
	for line, want := range map[string]string{
		"start":          "did you mean baton demo, or baton node run?",
		"run":            "did you mean baton demo, or baton node run?",
		"tui":            "did you mean baton attach, or baton demo?",
		"console":        "did you mean baton attach, or baton demo?",
		"top":            "did you mean baton attach, or baton demo?",
		"restart":        "did you mean baton node restart, or baton cluster restart?",
		"stop":           "did you mean baton node stop?",
		"kill":           "did you mean baton node kill?",
		"logs":           "did you mean baton node logs?",
		"restore":        "did you mean baton backup restore?",
		"ls":             "did you mean baton queue list, or baton member list, or baton client list?",
		"STATUS":         "did you mean baton status?",
		"recieve":        "did you mean baton receive?",
		"purg":           "did you mean baton queue purge?",
		"queue ls":       "did you mean baton queue list?",
		"user rm":        "did you mean baton user remove?",
		"node start":     "did you mean baton node run?",
		"lesson run":     "did you mean baton lesson start?",
		"cluster status": "did you mean baton status?",
		"upgrade":        "(see: baton --help, or the manual: baton help upgrade)",
		"quit":           "(see: baton --help",
		"zzz":            "(see: baton --help)",
		"queue create":   "(see: baton queue --help)",
	} {
		expect(t, line, cli.ExitUsage, want)
	}
}

func TestGuessesAreNoCommandsAndSuggestCommands(t *testing.T) {
	root := NewTree()
	for _, guess := range guesses {
		for _, typed := range guess.typed {
			_, rest := findTarget(root, strings.Fields(typed))
			assert.Len(t, rest, 1, typed)
		}
		for _, command := range guess.commands {
			target, _ := findTarget(root, strings.Fields(command))
			assert.False(t, target.HasSubCommands() && pathOf(target) != command, command)
		}
	}
}
