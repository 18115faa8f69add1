package adminapi

import "strings"

// Differences names what two nodes have set in different ways, by their
// Status.Settings: words like "destinations=1f0c77ab". What one of them does not
// tell is no difference.
func Differences(a, b string) []string {
	of := map[string]string{}
	for _, word := range strings.Fields(a) {
		name, value, _ := strings.Cut(word, "=")
		of[name] = value
	}
	var out []string
	for _, word := range strings.Fields(b) {
		name, value, _ := strings.Cut(word, "=")
		if other, ok := of[name]; ok && other != value {
			out = append(out, strings.ReplaceAll(name, "-", " "))
		}
	}
	return out
}
