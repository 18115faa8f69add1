// Package rootcmd assembles the command tree and runs it. It owns the help layout, the validation
// of arguments and the table of older spellings.
package rootcmd
