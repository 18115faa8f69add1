package runreport_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/runreport"
)

func TestHandoutShowsMarkdownSyntaxLiterally(t *testing.T) {
	for text, want := range map[string]string{
		"![x](http://a.example/x.png)": `!\[x](http\://a.example/x.png)`,
		"see www.a.example":            `see www\.a.example`,
		"ann@a.example":                `ann&#8288;@a.example`,
		"<img src=x>":                  `&lt;img src=x>`,
		"a | b\r---|---":               `a \| b ---\|---`,
		"a\r# b":                       `a # b`,
		"# Heading #":                  `\# Heading \#`,
		"> quotation":                  `\> quotation`,
		"- item":                       `\- item`,
		"12. item":                     `12\. item`,
		"---":                          `\---`,
		"    code":                     `code`,
		"```sh":                        "\\`\\`\\`sh",
		"$x$":                          `\$x\$`,
		"1.5 s for C# (lag > 0)":       `1.5 s for C# (lag > 0)`,
	} {
		step := runreport.LessonStep{
			Title: text, Story: text, Question: text, Action: text, Observed: []string{text}, Explanation: text,
		}
		handout := runreport.Lesson{Title: text, Rule: text, Failed: text, Steps: []runreport.LessonStep{step}}.Markdown()
		require.Contains(t, handout, "\n\n"+want+"\n\n")
		require.Equal(t, 9, strings.Count(handout, want), handout)
	}
}

func TestHandoutKeepsLineBreaks(t *testing.T) {
	l := runreport.Lesson{Steps: []runreport.LessonStep{{Story: "Watch:\n- a", Explanation: "b\n\nc"}}}
	require.Contains(t, l.Text(), "     Watch:\n     - a\n     b\n\n     c\n")
	require.Contains(t, l.Markdown(), "\nWatch:  \n\\- a\n")
	require.Contains(t, l.Markdown(), "\nb  \n  \nc\n")

	const table = "a | b\n---|---"
	l.Steps = []runreport.LessonStep{{Title: table, Story: table}}
	require.Contains(t, l.Markdown(), "1. a \\| b ---\\|---\n\na \\| b  \n\\---\\|---\n")
}
