package page

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/charmbracelet/x/ansi"

	"baton/node/pkg/atomicfile"
	"baton/tui/keymap"
)

// File is the content of a file to save.
type File struct {
	Ext     string // file name extension without the dot
	Content []byte
}

// ExportDisabled returns the reason why files cannot be saved, or "" if they can.
func (c *Context) ExportDisabled() string {
	return keymap.Unless(c.Snap != nil && c.ExportDir != "", "this console cannot save files")
}

// Save returns a command that writes files with a common base name to ExportDir, and shows the result
// as the status. If the first file already exists, a number is appended to the base name.
func (c *Context) Save(name string, files ...File) tea.Cmd {
	dir := c.ExportDir
	return func() tea.Msg {
		if err := atomicfile.MkdirAll(dir); err != nil {
			return resultMsg{err: fmt.Errorf("cannot create %s: %w", dir, err)}
		}
		base := unusedBasePath(dir, name, files[0].Ext)
		var exts []string
		for _, f := range files {
			if err := atomicfile.WriteFile(base+"."+f.Ext, f.Content); err != nil {
				return resultMsg{err: fmt.Errorf("cannot save %s.%s: %w", base, f.Ext, err)}
			}
			exts = append(exts, f.Ext)
		}
		return resultMsg{text: fmt.Sprintf("saved %s (%s)", base, strings.Join(exts, " "))}
	}
}

// unusedBasePath returns the first of dir/name, dir/name-2, dir/name-3 and so on for which no file with
// the extension ext exists.
func unusedBasePath(dir, name, ext string) string {
	base := filepath.Join(dir, name)
	for i := 2; ; i++ {
		// After any error, the caller's write either succeeds or reports the cause.
		if _, err := os.Stat(base + "." + ext); err != nil {
			return base
		}
		base = filepath.Join(dir, fmt.Sprintf("%s-%d", name, i))
	}
}

// maxCopyBytes limits clipboard content, because terminals ignore much longer sequences.
const maxCopyBytes = 64 << 10

// Copy returns a command that puts up to 64 KiB of text on the terminal's clipboard. It uses OSC 52,
// which also works over SSH. The terminal may ignore the sequence and sends no confirmation.
func (c *Context) Copy(description, text string) tea.Cmd {
	if len(text) > maxCopyBytes {
		end := maxCopyBytes // move back to the start of a character
		for end > maxCopyBytes-utf8.UTFMax && !utf8.RuneStart(text[end]) {
			end--
		}
		text = text[:end]
		description += fmt.Sprintf(" (first %d KiB)", maxCopyBytes>>10)
	}
	terminal := c.Clipboard
	return func() tea.Msg {
		if _, err := io.WriteString(terminal, ansi.SetSystemClipboard(text)); err != nil {
			return resultMsg{err: fmt.Errorf("cannot copy: %w", err)}
		}
		return resultMsg{text: "copied " + description + " (requires OSC 52 support in the terminal)"}
	}
}
