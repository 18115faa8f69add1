package consolecmd

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/tui/record"
)

// recordFlags holds the --record flag.
type recordFlags struct{ path string }

func (f *recordFlags) addFlags(c *cobra.Command) {
	c.Flags().StringVar(&f.path, "record", "", "record the session in this `file`, or \"off\" (default: a new file in $XDG_STATE_HOME/baton/runs)")
}

// maxRecordings is the number of automatically named recordings to keep.
const maxRecordings = 20

// recordSuffix is the file extension of automatically named recordings.
const recordSuffix = ".recording"

// openRecording creates the recording file. It returns a nil writer if recording is off. Failure to
// create an automatically named file is only a warning, and also returns a nil writer.
func (f *recordFlags) openRecording(h record.Header, warn io.Writer) (*record.Writer, error) {
	if f.path == "off" {
		return nil, nil
	}
	h.Product, h.Command, h.At = cli.Version(), strings.Join(os.Args, " "), time.Now()
	if f.path != "" {
		w, err := record.Create(record.Config{Path: f.path, Header: h})
		if err != nil {
			return nil, cli.Exit(cli.ExitUsage, err)
		}
		return w, nil
	}
	var w *record.Writer
	dir, err := cli.StateDir()
	if err == nil {
		w, err = record.Create(record.Config{Path: filepath.Join(dir, "runs", h.At.Format("20060102-150405.000")+recordSuffix), Header: h})
	}
	if err != nil {
		fmt.Fprintln(warn, "warning: cannot record this session:", err)
		return nil, nil
	}
	return w, nil
}

// finishRecording closes a recording, prints the commands that display it, and prunes old
// recordings. If the run never began, it deletes the new file instead.
func (f *recordFlags) finishRecording(w *record.Writer, began bool, to io.Writer) {
	if w == nil {
		return
	}
	switch err := w.Close(); {
	case !began:
		_ = os.Remove(w.Path())
		return
	case err != nil:
		fmt.Fprintln(to, "baton:", err)
	default:
		fmt.Fprintf(to, "recording saved; view it with: baton recording report %s, baton recording play %[1]s\n", w.Path())
	}
	if f.path == "" {
		pruneRecordings(filepath.Dir(w.Path()))
	}
}

// pruneRecordings deletes all but the newest maxRecordings automatically named recordings.
func pruneRecordings(dir string) {
	files, _ := filepath.Glob(filepath.Join(dir, "2???????-??????.???.*")) // older versions used another suffix
	files = slices.DeleteFunc(files, func(f string) bool { return filepath.Ext(f) != recordSuffix && filepath.Ext(f) != ".baton" })
	slices.Sort(files)
	for len(files) > maxRecordings {
		_ = os.Remove(files[0]) // best effort; another user may own the file
		files = files[1:]
	}
}

// withRecording returns a source that also writes to w, or src itself if w is nil.
func withRecording(src record.Source, w *record.Writer) record.Source {
	if w == nil {
		return src
	}
	return record.Tee{Source: src, To: w}
}
