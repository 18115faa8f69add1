package cmd

import (
	"go/ast"
	"reflect"
	"strings"
	"testing"
)

// jsonKeySynonyms maps JSON keys to the name that other keys, the tables or the metrics use for the
// same concept.
var jsonKeySynonyms = map[string]string{
	"again":               "reproduce_flags",
	"cut":                 "truncated",
	"did":                 "action",
	"disk_free":           "disk_free_bytes",
	"disk_total":          "disk_size_bytes",
	"ends":                "expires",
	"evicted_subscribers": "disconnected_subscribers",
	"held":                "passed",
	"in_flight":           "unacknowledged",
	"log_dropped":         "log_lines_dropped",
	"pending":             "unacknowledged",
	"receipted":           "confirmed",
	"seconds":             "duration_seconds",
	"showed":              "observed",
	"transient":           "non_persistent",
	"trouble":             "problem",
	"unread":              "unread_bytes",
	"verb":                "action",
	"what":                "details",
	"why":                 "reason",
	"zookeeper_path":      "zk_path",
}

func TestJSONKeysUseOneNamePerConcept(t *testing.T) {
	fset, files := load(t)
	for _, f := range files {
		if f.test {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			key := jsonKey(n)
			if name, ok := jsonKeySynonyms[key]; ok {
				t.Errorf("%s: rename the JSON key %q to %q", fset.Position(n.Pos()), key, name)
			}
			return true
		})
	}
}

// jsonKey returns the key in the JSON tag of a struct field, or "" for any other node.
func jsonKey(n ast.Node) string {
	field, ok := n.(*ast.Field)
	if !ok || field.Tag == nil {
		return ""
	}
	tag := reflect.StructTag(strings.Trim(field.Tag.Value, "`"))
	key, _, _ := strings.Cut(tag.Get("json"), ",")
	return key
}
