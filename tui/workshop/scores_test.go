package workshop_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/demo/lesson"
)

// answer records a complete run of a lesson with one question on a seat.
func (f *fixture) answer(seat int, name string, guess int) {
	step := lesson.StepView{Ask: "Which one?", Guess: guess, Right: right}
	f.room.Seats()[seat-1].Scorecard.Record(&lesson.View{Name: name, Step: 1, Steps: []lesson.StepView{step}})
}

const right, wrong = 0, 1

// awaitScores waits until the room has saved the rows in the named file.
func (f *fixture) awaitScores(name, rows string) {
	f.t.Helper()
	require.EventuallyWithT(f.t, func(c *assert.CollectT) {
		content, _ := os.ReadFile(filepath.Join(f.dir, name))
		assert.Equal(c, "\xef\xbb\xbfseat,name,lesson,right,asked,completed\n"+rows, string(content))
	}, 20*time.Second, 10*time.Millisecond)
}

func TestScoresOutlastTheSeat(t *testing.T) {
	f := newFixture(t)
	f.join("ann")
	f.answer(1, "quiz.yaml", wrong)
	require.NoError(t, f.room.ResetSeat(f.room.Seats()[0]))
	f.answer(1, "quiz.yaml", right)
	require.NoError(t, f.room.FreeSeat(f.room.Seats()[0]))
	f.join("bob")
	f.answer(1, "quiz.yaml", right)
	f.awaitScores("scores.csv", "1,ann,quiz.yaml,0,1,yes\n1,bob,quiz.yaml,1,1,yes\n")

	f.join("ann")
	f.answer(2, "quiz.yaml", right)
	f.room.Seats()[1].Scorecard.Record(&lesson.View{Name: "fencing", Steps: make([]lesson.StepView, 1)})
	f.awaitScores("scores.csv", "1,bob,quiz.yaml,1,1,yes\n2,ann,quiz.yaml,0,1,yes\n2,ann,fencing,0,0,no\n")
}

func TestScoreFileHasNoFormulasAndReplacesNoOtherFile(t *testing.T) {
	f := newFixture(t)
	for _, name := range []string{"scores.csv", "scores-2.csv"} {
		require.NoError(t, os.WriteFile(filepath.Join(f.dir, name), []byte("earlier"), 0o600))
	}
	f.join(`=1+2,"@a";b`)
	f.join("-Zoe\u0308-李-")
	f.answer(1, "-my lab.yaml", right)
	f.answer(2, "no-quorum", right)
	f.awaitScores("scores-3.csv", "1,_1_2___a__b,_my_lab.yaml,1,1,yes\n2,_Zoe\u0308-李_,no-quorum,1,1,yes\n")
	earlier, err := os.ReadFile(filepath.Join(f.dir, "scores.csv"))
	require.NoError(t, err)
	require.Equal(t, "earlier", string(earlier))
}

func TestFailedSaveIsShownAndRepeated(t *testing.T) {
	f := newFixture(t)
	path, err := f.room.SaveScores()
	require.NoError(t, err)
	require.NoError(t, os.Remove(path))
	require.NoError(t, os.Mkdir(path, 0o700))
	f.join("ann")
	f.answer(1, "quiz.yaml", right)
	_, err = f.room.SaveScores()
	require.Error(t, err)
	require.Contains(t, f.press(), "cannot save the scores")

	require.NoError(t, os.Remove(path))
	f.awaitScores("scores.csv", "1,ann,quiz.yaml,1,1,yes\n")
	_, err = f.room.SaveScores()
	require.NoError(t, err)
	require.NotContains(t, f.press(), "cannot save the scores")
}
