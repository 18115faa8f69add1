package data_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"baton/tui/data"
)

func TestOnlyTheTextsOfALessonKeepLineFeeds(t *testing.T) {
	step := data.Sanitized(data.LessonStep{Title: "a\nb", Story: "a\n\nb\r", Explain: "a\n\x1b[2J"})
	assert.Equal(t, "a b", step.Title)
	assert.Equal(t, "a\n\nb ", step.Story)
	assert.NotContains(t, step.Explain, "\x1b")
}
