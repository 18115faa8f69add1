// Frames converts the terminal captures of tui/pictures/record to SVG. Each argument names
// a file that holds a title on its first line, followed by the screen with its ANSI colours. The
// picture is written to the same name with ".svg" appended.
package main

import (
	"fmt"
	"os"
	"strings"

	"baton/tui/shot"
)

func main() {
	for _, name := range os.Args[1:] {
		if err := convertCapture(name); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
}

func convertCapture(name string) error {
	capture, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	title, screen, _ := strings.Cut(string(capture), "\n")
	return os.WriteFile(name+".svg", shot.SVG(screen, shot.Options{Title: title}), 0o644)
}
