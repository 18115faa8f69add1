package lesson

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"baton/demo/fault"
	"baton/demo/lesson/lessonfile"
	"baton/node/pkg/escape"
)

// IsFile reports whether an argument of a command names a lesson file instead of a built-in lesson.
func IsFile(arg string) bool {
	_, unknown := Find(arg)
	_, missing := os.Stat(arg)
	return strings.ContainsAny(arg, `./\`) || (unknown != nil && missing == nil)
}

// Load reads a lesson file. The name of the lesson has the file's extension, so it never equals that of a built-in
// lesson. See [lessonfile.Parse] for the errors in the content.
func Load(path string) (Lesson, error) {
	file, err := os.Open(path)
	if err != nil {
		return Lesson{}, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, lessonfile.SizeMax+1))
	if err != nil {
		return Lesson{}, err
	}
	f, err := lessonfile.Parse(path, content)
	if err != nil {
		return Lesson{}, err
	}
	name := escape.Text(filepath.Base(path))
	if filepath.Ext(name) == "" {
		name += ".yaml"
	}
	l := newLesson(name, f)
	l.FromFile = true
	l.Warnings = f.Warnings
	l.Digest = fmt.Sprintf("%x", sha256.Sum256(content))
	l.Rate = cmp.Or(l.Rate, lessonfile.DefaultRate)
	return l, nil
}

// ProgressKey returns the text by which saved progress identifies a lesson. For a file, it includes the content, because
// unrelated files can have the same name.
func (l Lesson) ProgressKey() string {
	if !l.FromFile {
		return l.Name
	}
	return filepath.Base(l.Name) + " sha256:" + l.Digest
}

// newLesson returns the lesson that a file describes.
func newLesson(name string, f *lessonfile.File) Lesson {
	l := Lesson{
		Name:         name,
		Title:        f.Title,
		About:        f.About,
		Rule:         f.Rule,
		Pace:         f.Pace,
		Nodes:        f.Cluster.Nodes,
		Queues:       f.Cluster.Queues,
		Rate:         float64(f.Cluster.Rate),
		SendWindow:   f.Cluster.Window,
		Policies:     f.Cluster.Policies,
		leavesFaults: f.LeavesFaults,
	}
	l.ElectionTimeout = f.Cluster.ElectionTimeout
	if mode := cmp.Or(f.Cluster.Sync, lessonfile.DefaultSync); mode != lessonfile.DefaultSync {
		l.SyncMode = mode.String()
	}
	for _, s := range f.Steps {
		l.OwnZooKeeper = l.OwnZooKeeper || slices.Contains(s.Do.Targets, lessonfile.ZooKeeper)
		l.ClientProxies = l.ClientProxies || fault.NeedsClientProxy(s.Do.Verb)
		l.ExpectsLoss = l.ExpectsLoss || slices.ContainsFunc(s.Expect, expectsLoss)
		if s.Do.Verb == fillQueue {
			l.Policies = cmp.Or(l.Policies, fault.DemoPolicies)
		}
	}
	l.Steps = func() []Step { return newScript(f, l.SyncMode) }
	return l
}

// expectsLoss reports whether a condition is true only after a loss.
func expectsLoss(c lessonfile.Condition) bool {
	return c.Form == lessonfile.FormCounter && c.Word == "lost" && (c.Order > 0 || (c.Order == 0 && c.Number > 0))
}
