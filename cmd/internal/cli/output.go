package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/charmbracelet/x/term"
	"github.com/spf13/cobra"

	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// Values of --output.
const (
	formatText = "text"
	formatJSON = "json"
)

// JSONConvention describes the output of -o json for the help.
const JSONConvention = `With -o json, a command prints one JSON value, and a list is an array.
Streams (receive, store dump, --follow and --watch) print one value per line.
Keys are snake_case. Times are RFC 3339 strings. Durations are numbers whose key
ends in _us, _ms or _seconds. Sizes are bytes. Delivered messages that await an
acknowledgement are called "unacknowledged". A command that fails without a
result prints {"error": TEXT, "code": CODE, "exit_code": N}. A partial result has
the keys "error" and "code" too. CODE is stable, and TEXT can change; see baton
help error codes. The HTTP API uses the same codes, keys and value forms.`

// output is the value of --output.
type output struct {
	format  string
	printed bool // true after a JSON result has been written
}

func (o *output) String() string { return o.format }
func (o *output) Type() string   { return "format" }

func (o *output) Set(s string) error {
	s = strings.ToLower(s)
	if s != formatText && s != formatJSON {
		return errors.New("use text or json")
	}
	o.format = s
	return nil
}

// AddOutputFlag adds --output to a command that reports a result, and returns the command.
func AddOutputFlag(c *cobra.Command) *cobra.Command {
	c.Flags().VarP(&output{format: formatText}, "output", "o", "output format: text or json")
	return c
}

// outputOf returns the value of --output, or the text format if the command lacks that flag.
func outputOf(cmd *cobra.Command) *output {
	if f := cmd.Flags().Lookup("output"); f != nil {
		return f.Value.(*output)
	}
	return &output{format: formatText}
}

// WantsJSON reports whether the user has selected JSON.
func WantsJSON(cmd *cobra.Command) bool { return outputOf(cmd).format == formatJSON }

// Print writes a command's result to standard output. It encodes the value if JSON is selected, and
// calls the text function otherwise. It escapes the text with [escape.Lines].
func Print(cmd *cobra.Command, v any, writeText func(io.Writer) error) error {
	if WantsJSON(cmd) {
		if WatchInterval(cmd) != 0 {
			return PrintJSONLine(cmd, v) // --watch prints one value per line
		}
		return printIndentedJSON(cmd, v)
	}

	buffer := &frame{screen: cmd.OutOrStdout()}
	textErr := writeText(buffer) // the text before an error is still printed
	_, writeErr := io.WriteString(buffer.screen, escape.Lines(buffer.String()))
	if textErr != nil {
		return textErr
	}
	return writeErr
}

// Printf is like [Print] for a result whose text is a format string.
func Printf(cmd *cobra.Command, v any, format string, args ...any) error {
	return Print(cmd, v, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, format, args...)
		return err
	})
}

// PrintList is like [Print] for a list. An empty list is [] in JSON.
func PrintList[T any](cmd *cobra.Command, list []T, table func(io.Writer, []T) error) error {
	return Print(cmd, append([]T{}, list...), func(w io.Writer) error { return table(w, list) })
}

// PrintTable is like [PrintList] for a table. Cells in the heading and in each row are separated by
// tabs; see [Row].
func PrintTable[T any](cmd *cobra.Command, list []T, heading string, row func(T) string) error {
	return PrintList(cmd, list, func(w io.Writer, list []T) error {
		t := textfmt.NewTable(w)
		fmt.Fprintln(t, heading)
		for _, v := range list {
			fmt.Fprintln(t, row(v))
		}
		return t.Flush()
	})
}

// PrintJSONLine writes v as JSON on one line, for results that arrive as a stream.
func PrintJSONLine(cmd *cobra.Command, v any) error {
	return resultEncoder(cmd).Encode(v)
}

// BeginJSONStream reports whether JSON is selected. Commands that stream their own JSON call it, so
// that [PrintFailure] does not append an error object.
func BeginJSONStream(cmd *cobra.Command) bool {
	outputOf(cmd).printed = true
	return WantsJSON(cmd)
}

// printIndentedJSON writes v as indented JSON.
func printIndentedJSON(cmd *cobra.Command, v any) error {
	enc := resultEncoder(cmd)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// resultEncoder returns an encoder for standard output, and records that the command has printed a result.
func resultEncoder(cmd *cobra.Command) *json.Encoder {
	outputOf(cmd).printed = true
	return json.NewEncoder(cmd.OutOrStdout())
}

// PrintFailure writes an error as a JSON object if JSON is selected and the command has not
// written a result.
func PrintFailure(cmd *cobra.Command, err error, exitCode int) {
	if WantsJSON(cmd) && !outputOf(cmd).printed {
		failure := map[string]any{"error": hidePasswords(err.Error()), "code": errorCode(err, exitCode), "exit_code": exitCode}
		_ = printIndentedJSON(cmd, failure) // err also goes to standard error
	}
}

// Each of the passwordPatterns matches a password, and captures the text before and after it.
var passwordPatterns = []*regexp.Regexp{
	// An option of a URL, such as ?jms.password=secret.
	regexp.MustCompile(`(?i)([?&][\w.]*pass(?:word|code)=)[^\s&"]+()`),
	// The credentials of a URL, such as //user:secret@host.
	regexp.MustCompile(`(//[^\s/:]*:)\S*(@)`),
	// A quoted address, such as "user:secret@host". A fault such as "kill:n2@5s" does not match.
	regexp.MustCompile(`("[^\s/:"]+:)[^\s/"]+(@(?:[a-zA-Z[]|\d+\.\d+\.|[^\s"@,]+:\d))`),
}

// hidePasswords replaces the passwords of the URLs in an error text, which can quote any argument.
func hidePasswords(text string) string {
	for _, pattern := range passwordPatterns {
		text = pattern.ReplaceAllString(text, "${1}PASSWORD${2}")
	}
	return text
}

// FlushTimeout is how long an exiting process waits for a blocked output stream.
const FlushTimeout = time.Second

// PrintFinal writes a line before the process exits. It gives up after [FlushTimeout].
func PrintFinal(to io.Writer, text string) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		fmt.Fprintln(to, escape.Lines(hidePasswords(text)))
	}()
	select {
	case <-done:
	case <-time.After(FlushTimeout):
	}
}

// IsTerminal reports whether stream is a file that is connected to a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(f.Fd())
}

// TerminalSize returns the columns and rows of out, or 0, 0 if out is not a terminal.
func TerminalSize(out io.Writer) (w, h int) {
	if f, ok := out.(*frame); ok {
		return TerminalSize(f.screen)
	}
	f, ok := out.(*os.File)
	if !ok {
		return 0, 0
	}
	w, h, err := term.GetSize(f.Fd())
	if err != nil {
		return 0, 0
	}
	return w, h
}
