package lessonfile_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestProbableMistakeLoadsWithAWarning(t *testing.T) {
	actions := func(rate string, actions ...string) string {
		return "title: T\ncluster: {rate: " + rate + "}\nsteps:\n- {title: S, do: " + strings.Join(actions, "}\n- {title: S, do: ") + "}\n"
	}
	for text, says := range map[string]string{
		"title: Kill $leader\nsteps: [{title: S}]":                        `line 1: "$leader" is shown as it is written`,
		"title: T\nrule: $old\nsteps: [{title: S, names: {old: leader}}]": `line 2: "$old" is shown as it is written`,
		"title: T\nsteps:\n- title: ${Epoch}":                             `line 3: "${Epoch}" is shown as it is written`,
		"title: It costs $5 in $HOME\nsteps: [{title: S}]":                "",
		step("text: Watch $Leadr"):                                        `line 4: "$Leadr" is no placeholder`,
		step("text: Watch ＄leader"):                                       "full-width dollar sign",
		step("text: $$HOME costs $5"):                                     "",
		"title: T\nrule: |\n  a\n  b\nsteps: [{title: S}]":                `line 2: "rule" is shown without its line breaks`,
		"title: T\nrule: |\n  a\nsteps: [{title: S}]":                     "",
		actions("300", "double-rate", "double-rate"):                      "line 5: double-rate raises the rate to 1200",
		actions("500", "double-rate", "normal-load", "double-rate"):       "",
		actions("900", "stop-producers", "double-rate"):                   "",
	} {
		warnings := strings.Join(parse(t, text).Warnings, "\n")
		assert.Contains(t, warnings, says, text)
		assert.Equal(t, says == "", warnings == "", text)
	}
}

func TestTextsKeepTheirLineBreaks(t *testing.T) {
	const block = ": |\r\n      Watch:\r\n\r\n      - the  leader\r\n      - the lag\r\n"
	f := parse(t, "title: T\nsteps:\n  - title: S\n    text"+block+"    hint"+block+"    explain"+block)
	const want = "Watch:\n\n- the leader\n- the lag"
	assert.Equal(t, []string{want, want, want}, []string{f.Steps[0].Text, f.Steps[0].Hint, f.Steps[0].Explain})
	assert.Empty(t, f.Warnings)
}

func TestStepThatFitsOnlyWithoutLineBreaksLoads(t *testing.T) {
	f := parse(t, "title: T\nsteps:\n  - title: S\n    text: |\n"+strings.Repeat("      a\n", 30))
	assert.NotContains(t, f.Steps[0].Text, "\n")
	require.Len(t, f.Warnings, 1)
	assert.Contains(t, f.Warnings[0], "line 3: the step is shown without its line breaks")
}
