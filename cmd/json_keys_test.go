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
	"admin_address":          "admin",
	"again":                  "reproduce_flags",
	"behind":                 "lag_bytes",
	"best_ms":                "min_ms",
	"blocked_by_subscribers": "topic_blocked_producers",
	"cli":                    "command",
	"cut":                    "truncated",
	"deduplicated":           "duplicates",
	"detail":                 "details",
	"did":                    "action",
	"disk_free":              "disk_free_bytes",
	"disk_total":             "disk_size_bytes",
	"elapsed_ms":             "duration_ms",
	"ends":                   "expires",
	"evicted_subscribers":    "disconnected_subscribers",
	"had_reached":            "last_known_end",
	"have":                   "in_sync",
	"held":                   "passed",
	"hint":                   "remedy",
	"in_flight":              "unacknowledged",
	"log_dropped":            "log_lines_dropped",
	"pending":                "unacknowledged",
	"receipted":              "confirmed",
	"seconds":                "duration_seconds",
	"showed":                 "observed",
	"stomp_address":          "stomp",
	"time":                   "at",
	"took_ms":                "duration_ms",
	"transient":              "non_persistent",
	"trouble":                "problem",
	"unread":                 "unread_bytes",
	"usable":                 "intact_up_to",
	"verb":                   "action",
	"what":                   "details",
	"why":                    "reason",
	"worst_ms":               "max_ms",
	"zookeeper_path":         "zk_path",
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
