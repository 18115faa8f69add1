// Package consolecmd implements the commands that open the console or act on a demo.
package consolecmd
