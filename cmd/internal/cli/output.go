package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"time"
)

func PrintJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// PrintList prints a table, or JSON, an object a line.
func PrintList[T any](out io.Writer, list []T, asJSON bool, table func(io.Writer, []T) error) error {
	if !asJSON {
		return table(out, list)
	}
	enc := json.NewEncoder(out)
	for _, x := range list {
		if err := enc.Encode(x); err != nil {
			return err
		}
	}
	return nil
}

// PrintFinal writes a line before the process ends. It does not wait for long for
// somebody who reads it.
func PrintFinal(to io.Writer, text string) {
	said := make(chan struct{})
	go func() {
		defer close(said)
		fmt.Fprintln(to, text)
	}()
	select {
	case <-said:
	case <-time.After(FlushTimeout):
	}
}

// FlushTimeout is how long an exiting process waits for a blocked output stream.
const FlushTimeout = time.Second
