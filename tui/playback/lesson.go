package playback

import (
	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/page"
)

// ServeLesson starts the replay for which a lesson waits, and tells the lesson when that replay has ended, has been
// left, or is impossible. The model calls it after every message. It does nothing unless the console controls the lesson.
func (c *Controller) ServeLesson() (cmd tea.Cmd) {
	live := c.ctx.Live
	controlsLesson := live != nil && c.ctx.Lessons != nil && c.ctx.ReadOnly == ""
	if !controlsLesson || !live.Lesson.AwaitsReplay() || live.Lesson.Watched {
		c.servesLesson = false
		return nil
	}
	if !c.servesLesson {
		c.servesLesson = true
		cmd = tea.Batch(c.GoLive(), c.replayLastFailover())
		if c.ctx.Screen == page.FailoversScreen { // there is nothing to replay, and the status line says why
			c.ctx.Show(page.LessonScreen)
		}
	}
	if !c.Replaying() && !c.ReplayRequested() {
		c.ctx.Lessons.EndReplay()
	}
	return cmd
}
