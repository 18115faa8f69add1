package servercmd

import (
	"bytes"
	"io"
	"log/slog"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
)

type logFlags struct{ level, format string }

func (l *logFlags) addFlags(c *cobra.Command) {
	c.Flags().StringVar(&l.level, "log-level", "info", "`level`: debug, info, warn or error")
	c.Flags().StringVar(&l.format, "log-format", "text", "`format`: text or json")
}

// newLogger returns a logger that writes to w without blocking, and its writer, which the caller
// must close. Any additional writers receive each line synchronously and must not block.
func (l *logFlags) newLogger(w io.Writer, extraWriters ...io.Writer) (*slog.Logger, *logWriter, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(l.level)); err != nil {
		return nil, nil, cli.UsageError("--log-level is %q: use debug, info, warn or error", l.level)
	}
	options := &slog.HandlerOptions{
		Level:       level,
		ReplaceAttr: durationAsText,
	}
	var newHandler func(io.Writer) slog.Handler
	switch l.format {
	case "text":
		newHandler = func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, options) }
	case "json":
		newHandler = func(w io.Writer) slog.Handler { return slog.NewJSONHandler(w, options) }
	default:
		return nil, nil, cli.UsageError("--log-format is %q: use text or json", l.format)
	}

	out := newLogWriter(w, func(dropped uint64) []byte {
		var b bytes.Buffer
		slog.New(newHandler(&b)).Error("log lines dropped because the output was too slow", "lines", dropped)
		return b.Bytes()
	})
	all := io.MultiWriter(append(extraWriters, out)...)
	return slog.New(newHandler(all)), out, nil
}

// durationAsText converts a duration attribute to a string, because JSON would print nanoseconds without a unit.
func durationAsText(_ []string, a slog.Attr) slog.Attr {
	if a.Value.Kind() == slog.KindDuration {
		a.Value = slog.StringValue(a.Value.Duration().String())
	}
	return a
}
