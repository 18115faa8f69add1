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

// recordFlags say where a run is recorded.
type recordFlags struct{ path string }

func (f *recordFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.path, "record", "", "record the session in this `file`, or \"off\" (default: a new file in $XDG_STATE_HOME/baton/runs)")
}

// runsKept is how many recordings that got their names by themselves are kept.
const runsKept = 20

// recordSuffix ends the name of every recording.
const recordSuffix = ".recording"

// open begins a recording. It returns nil if none is wanted; a run whose
// recording got no name of its own goes on without one when that cannot be
// written, and says so.
func (f *recordFlags) open(h record.Header, warn io.Writer) (*record.Writer, error) {
	if f.path == "off" {
		return nil, nil
	}
	h.Product, h.Command, h.At = cli.Version(), strings.Join(os.Args, " "), time.Now()
	path := f.path
	if path == "" {
		dir, err := cli.StateDir()
		if err != nil {
			fmt.Fprintln(warn, "baton: not recorded:", err)
			return nil, nil
		}
		path = filepath.Join(dir, "runs", h.At.Format("20060102-150405.000")+recordSuffix)
	}
	w, err := record.Create(record.Config{Path: path, Header: h})
	if err != nil && f.path == "" {
		fmt.Fprintln(warn, "baton: not recorded:", err)
		return nil, nil
	}
	if err != nil {
		return nil, cli.Exit(cli.ExitUsage, err)
	}
	return w, nil
}

// end ends a recording and says how to look at it. A run that never began leaves
// none, and takes no other's place.
func (f *recordFlags) end(w *record.Writer, began bool, to io.Writer) {
	switch {
	case w == nil:
	case began:
		closeRecord(w, to)
		if f.path == "" {
			pruneRuns(filepath.Dir(w.Path()))
		}
	default:
		_ = w.Close()
		_ = os.Remove(w.Path())
	}
}

// pruneRuns removes the oldest recordings that got their names by themselves.
func pruneRuns(dir string) {
	files, _ := filepath.Glob(filepath.Join(dir, "2???????-??????.???.*")) // older versions used another suffix
	files = slices.DeleteFunc(files, func(f string) bool { return filepath.Ext(f) != recordSuffix && filepath.Ext(f) != ".baton" })
	slices.Sort(files)
	for len(files) > runsKept {
		_ = os.Remove(files[0]) // it may be somebody's; then it stays
		files = files[1:]
	}
}

// closeRecord ends a recording and says how to look at it.
func closeRecord(w *record.Writer, to io.Writer) {
	if w == nil {
		return
	}
	if err := w.Close(); err != nil {
		fmt.Fprintln(to, "baton:", err)
		return
	}
	fmt.Fprintf(to, "recorded; look at it with: baton recording report %s, baton recording play %s\n", w.Path(), w.Path())
}

// tee lets a source be recorded, if it is.
func tee(src record.Source, w *record.Writer) record.Source {
	if w == nil {
		return src
	}
	return record.Tee{Source: src, To: w}
}

// exportDir is where the console saves reports and pictures, "" if there is no place.
func exportDir() string {
	dir, err := cli.StateDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "reports")
}
