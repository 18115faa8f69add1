package consolecmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/demo/cluster"
	"baton/demo/lesson"
	"baton/demo/lesson/runner"
	"baton/store/durable"
	"baton/tui/record"
)

// exitLesson says that a lesson's cluster did not show what the lesson says.
const exitLesson = 4

// listLessons prints the book.
func listLessons(w io.Writer) error {
	t := cli.NewTable(w)
	for _, l := range lesson.Catalog() {
		fmt.Fprintf(t, "%s\t%s\t%s\n", l.Name, l.Title, l.About)
	}
	return t.Flush()
}

// runLesson takes a lesson without a terminal: a test of the broker.
func (f *demoFlags) runLesson(cmd *cobra.Command, l lesson.Lesson) error {
	rec, err := f.record.open(record.Header{Cluster: "demo", Launched: true}, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	launched := false
	defer func() { f.record.end(rec, launched, cmd.ErrOrStderr()) }()
	began := time.Now()
	cfg := runner.Config{Cluster: f.cluster, Load: f.load, Progress: func(line string) {
		fmt.Fprintf(cmd.ErrOrStderr(), "%6.1fs  %s\n", time.Since(began).Seconds(), line)
	}}
	cfg.Watch = func(c *cluster.Cluster, s *lesson.Session) (func(), error) {
		launched = true
		f.tellPorts(cmd.ErrOrStderr(), c)
		return watchHeadless(c, rec, s.View)
	}
	o, err := runner.Play(cmd.Context(), l, cfg)
	if err != nil {
		return cli.LaunchFailure(err)
	}
	if f.asJSON {
		enc := json.NewEncoder(cmd.OutOrStdout())
		enc.SetIndent("", "  ")
		if err := enc.Encode(o); err != nil {
			return err
		}
	} else {
		fmt.Fprint(cmd.OutOrStdout(), o.Text())
	}
	if err := o.Err(); err != nil {
		return cli.Exit(exitLesson, err)
	}
	return nil
}

// course is the lessons of the console's cluster. The one that was named begins
// with the cluster.
func (f *demoFlags) course(ctx context.Context, c *cluster.Cluster) *runner.Course {
	course := runner.NewCourse(ctx, runner.CourseConfig{Running: c, Cluster: f.cluster, Load: f.load, Passed: passedLessons(), OnPass: passLesson})
	if l, err := lesson.Find(f.lesson); err == nil { // "" is none
		course.Begin(l)
	}
	return course
}

// lessonsFile holds the names of the lessons that were passed here, "" if there is
// no place.
func lessonsFile() string {
	dir, err := cli.StateDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "lessons.json")
}

// passedLessons returns them; a file that cannot be read is as good as none.
func passedLessons() []string {
	b, err := os.ReadFile(lessonsFile())
	var names []string
	if err != nil || json.Unmarshal(b, &names) != nil {
		return nil
	}
	return names
}

// passLesson remembers that a lesson was passed.
func passLesson(name string) {
	names, file := passedLessons(), lessonsFile()
	if file == "" || slices.Contains(names, name) {
		return
	}
	if b, err := json.Marshal(append(names, name)); err == nil {
		_ = durable.WriteFile(file, b) // it is a convenience: the tick is missing then
	}
}
