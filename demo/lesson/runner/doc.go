// Package runner runs lessons on a local cluster. A [Course] serves the console and its audience,
// and [Play] runs one lesson without a terminal. Package lesson defines the lessons and does not
// depend on the process launcher.
package runner
