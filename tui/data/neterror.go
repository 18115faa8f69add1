package data

import "regexp"

// netErrorPrefix matches the operation prefix of a Go network error, such as "dial tcp 127.0.0.1:1:
// ".
var netErrorPrefix = regexp.MustCompile(`(?:(?:Get|Post|Put|Delete) "[^"]*": |(?:dial|read|write|accept) (?:tcp|unix) ?[^ ]*(?:->[^ ]+)?: |(?:connect|read|write): )+`)

// CauseFirst rewrites a network error message so that the cause precedes the operation: "connection
// refused (dial tcp 127.0.0.1:1)". Other messages are returned unchanged.
func CauseFirst(text string) string {
	at := netErrorPrefix.FindStringIndex(text)
	if at == nil || at[1] == len(text) {
		return text
	}
	operation := text[at[0] : at[1]-2]
	if at[0] > 0 { // the message already has context, so omit the operation
		return text[:at[0]] + text[at[1]:]
	}
	return text[at[1]:] + " (" + operation + ")"
}
