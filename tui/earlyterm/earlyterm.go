// Package earlyterm prevents Bubble Tea from querying the terminal at startup. Bubble Tea v1
// requests the background colour during package initialization, which delays every command by
// seconds if the terminal does not respond. Setting a background in lipgloss first skips the query.
//
// Import this package for its side effect from main. Go initializes independent packages in the
// order of their import paths. This package's path must therefore sort before
// github.com/charmbracelet/bubbletea, and the package must import only lipgloss.
package earlyterm

import "github.com/charmbracelet/lipgloss"

func init() { lipgloss.SetHasDarkBackground(true) }
