package workshop

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"baton/demo/lesson"
	"baton/node/pkg/atomicfile"
	"baton/tui/serve"
)

// saveInterval is the time between two checks for a changed score, and between two attempts to save it.
const saveInterval = 200 * time.Millisecond

// participant is a person who has or had a seat.
type participant struct {
	id        string // see [serve.User.ID]
	seat      int    // number of the latest seat
	name      string // name on the latest seat
	scorecard *lesson.Scorecard
}

// scorecardOf returns the scorecard of a user who takes a seat. A user keeps one scorecard for the whole workshop.
func (r *Room) scorecardOf(user serve.User, seat int) *lesson.Scorecard {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.participants, func(p participant) bool { return p.id == user.ID() })
	if i < 0 {
		i = len(r.participants)
		r.participants = append(r.participants, participant{id: user.ID(), scorecard: &lesson.Scorecard{}})
	}
	p := &r.participants[i]
	p.seat = seat
	p.name = user.Name
	return p.scorecard
}

// scoreFile is the state of the file with the scores.
type scoreFile struct {
	sync.Mutex        // held while the file is written
	path       string // "" until the file exists
	saved      []byte
}

// SaveScores replaces the file with the scores if they have changed, and returns its path. The first call creates the
// file. The room calls it by itself once a participant has joined.
func (r *Room) SaveScores() (path string, err error) {
	f := &r.scoreFile
	f.Lock()
	defer f.Unlock()
	r.mu.Lock()
	participants := slices.Clone(r.participants)
	r.mu.Unlock()

	if err = f.replace(r.cfg.ScoreDir, formatScores(participants)); err != nil {
		err = fmt.Errorf("cannot save the scores: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.saveErr = err
	return f.path, err
}

// runScoreSaver saves the scores until the room closes.
func (r *Room) runScoreSaver() {
	ticks := time.Tick(saveInterval)
	for {
		select {
		case <-ticks:
			_, _ = r.SaveScores() // the trainer's screen shows the error
		case <-r.stopSaver:
			return
		}
	}
}

// scoreError returns the error of the latest attempt to save the scores.
func (r *Room) scoreError() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.saveErr
}

// replace writes the content, unless the file already has it. The caller must hold the mutex.
func (f *scoreFile) replace(dir string, content []byte) (err error) {
	if bytes.Equal(content, f.saved) {
		return nil
	}
	if f.path == "" {
		if f.path, err = createScoreFile(dir); err != nil {
			return err
		}
	}
	if err := atomicfile.WriteFile(f.path, content); err != nil {
		return err
	}
	f.saved = content
	return nil
}

// createScoreFile creates an empty file with the first unused name of scores.csv, scores-2.csv and so on.
func createScoreFile(dir string) (path string, err error) {
	if err := atomicfile.MkdirAll(dir); err != nil {
		return "", err
	}
	path = filepath.Join(dir, "scores.csv")
	for n := 2; ; n++ {
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		switch {
		case err == nil:
			return path, file.Close()
		case !errors.Is(err, fs.ErrExist):
			return "", err
		}
		path = filepath.Join(dir, fmt.Sprintf("scores-%d.csv", n))
	}
}

// unsafeInCell matches each character that could make a cell a formula, or would need quotes.
var unsafeInCell = regexp.MustCompile(`^-|-$|[^\pL\pM\p{Nd}.-]`)

// formatScores returns CSV with one row for each participant and lesson. It sorts the participants by seat. The
// byte order mark makes spreadsheet programs read the text as UTF-8.
func formatScores(participants []participant) []byte {
	slices.SortStableFunc(participants, func(a, b participant) int { return cmp.Compare(a.seat, b.seat) })
	out := []byte("\uFEFFseat,name,lesson,right,asked,completed\n")
	for _, p := range participants {
		name := unsafeInCell.ReplaceAllString(p.name, "_")
		for _, t := range p.scorecard.Totals() {
			lessonName := unsafeInCell.ReplaceAllString(t.Lesson, "_")
			completed := "no"
			if t.Completed {
				completed = "yes"
			}
			out = fmt.Appendf(out, "%d,%s,%s,%d,%d,%s\n", p.seat, name, lessonName, t.Right, t.Asked, completed)
		}
	}
	return out
}
