package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
)

// JSONConvention describes the output of -o json for the help.
const JSONConvention = `With -o json, a command prints one JSON value, and a list is an array.
Streams (receive, store dump, --follow and --watch) print one value per line.
Keys are snake_case. Times are RFC 3339 strings. Durations are numbers whose key
ends in _ms or _seconds. Sizes are bytes. Delivered messages that await an
acknowledgement are called "unacknowledged". A command that fails without a
result prints {"error": TEXT, "exit_code": N}.`

// These tables convert the JSON keys of the admin API, ZooKeeper and the store to [JSONConvention].
var (
	renamedKeys = map[string]string{"pending": "unacknowledged", "unsettled": "unacknowledged", "unsettled_ms": "unacknowledged_ms"}
	// unixMilliKeys are the keys of int64 fields that hold Unix milliseconds.
	unixMilliKeys = []string{"timestamp", "expires", "next", "prepared", "scheduled_next"}
	wordBoundary  = regexp.MustCompile(`([a-z0-9])([A-Z])`)
)

// normalizeJSON encodes v according to [JSONConvention]. It changes only the keys of struct
// fields, never those of maps, which can hold user data.
func normalizeJSON(v any) (json.RawMessage, error) {
	raw, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	return normalizeValue(raw, reflect.TypeOf(v))
}

// normalizeValue applies [JSONConvention] to the compact JSON encoding of a value of the given
// type.
func normalizeValue(raw json.RawMessage, t reflect.Type) (json.RawMessage, error) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if raw[0] != '{' && raw[0] != '[' || t.Kind() == reflect.Interface || reflect.PointerTo(t).Implements(reflect.TypeFor[json.Marshaler]()) {
		return raw, nil
	}
	dec := json.NewDecoder(bytes.NewReader(raw))
	if _, err := dec.Token(); err != nil {
		return nil, err
	}
	var members [][]byte
	for dec.More() {
		var key json.Token
		var value json.RawMessage
		var err error
		if raw[0] == '{' {
			key, err = dec.Token()
		}
		if err = cmp.Or(err, dec.Decode(&value)); err != nil {
			return nil, err
		}
		if t.Kind() == reflect.Struct {
			key, value, err = normalizeField(t, key.(string), value)
		} else {
			value, err = normalizeValue(value, t.Elem())
		}
		if err != nil {
			return nil, err
		}
		if key != nil {
			quoted, _ := json.Marshal(key) // encoding a string cannot fail
			value = slices.Concat(quoted, []byte{':'}, value)
		}
		members = append(members, value)
	}
	return slices.Concat(raw[:1], bytes.Join(members, []byte{','}), raw[len(raw)-1:]), nil
}

// normalizeField rewrites the key and the encoded value of one field of the struct type t.
func normalizeField(t reflect.Type, key string, value json.RawMessage) (string, json.RawMessage, error) {
	fieldType := reflect.TypeFor[any]()
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); cmp.Or(name, f.Name) == key {
			fieldType = f.Type
			break
		}
	}
	key = cmp.Or(renamedKeys[key], strings.ToLower(wordBoundary.ReplaceAllString(key, "${1}_$2")))
	var n int64
	var err error
	switch {
	case fieldType.Kind() != reflect.Int64 || json.Unmarshal(value, &n) != nil:
		value, err = normalizeValue(value, fieldType)
	case fieldType == reflect.TypeFor[time.Duration]():
		key += "_ms"
		value, err = json.Marshal(float64(n) / float64(time.Millisecond))
	case slices.Contains(unixMilliKeys, key):
		value, err = json.Marshal(time.UnixMilli(n).UTC().Format("2006-01-02T15:04:05.000Z07:00"))
	}
	return key, value, err
}
