package adminapi

import "strings"

// DiffSettings compares two values of Status.Settings and returns the names of the settings that
// differ. Each value is a list of pairs such as "destinations=1f0c77ab". A setting that only one
// value contains is ignored.
func DiffSettings(a, b string) []string {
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
