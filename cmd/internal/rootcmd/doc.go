// Package rootcmd assembles the command tree and runs it. It owns the help layout and the
// validation of arguments.
package rootcmd
