package adminapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
)

// Version is the version of the admin API. Programs and the nodes of the previous release depend on the API,
// so a field keeps its name and its meaning. A change that breaks this rule needs a new version, a reader for
// the earlier version, and an upgrade step in the changelog. A new field of [Status] must be tagged omitempty
// or omitzero, because earlier nodes do not report it. It needs no new version.
const Version = 1

// ErrIncompatible means that a node runs a version of Baton whose status this version cannot interpret.
var ErrIncompatible = errors.New("incompatible version of Baton")

// currentVersion is encoded as [Version].
type currentVersion struct{}

// MarshalJSON implements [json.Marshaler].
func (currentVersion) MarshalJSON() ([]byte, error) { return []byte(strconv.Itoa(Version)), nil }

// UnmarshalJSON implements [json.Unmarshaler]. It accepts any value; [ParseStatus] checks the version.
func (*currentVersion) UnmarshalJSON([]byte) error { return nil }

// ParseStatus decodes the response of GET /v1/status. It returns [ErrIncompatible] if the status has another
// [Version], or lacks a field that is not tagged omitempty or omitzero. A value that the node did not report
// therefore never becomes a zero in the result's JSON form.
func ParseStatus(data []byte) (Status, error) {
	var fields map[string]any
	if err := json.Unmarshal(data, &fields); err != nil {
		return Status{}, fmt.Errorf("invalid status: %w", err)
	}
	if fields["node"] == nil {
		return Status{}, errors.New("the response is not the status of a Baton node")
	}
	incompatible := func(detail string) error {
		release, _ := fields["version"].(string)
		return fmt.Errorf("%w (%.64s): %s; use the same version for the node and this command",
			ErrIncompatible, cmp.Or(release, "unknown"), detail)
	}

	version, hasVersion := fields["api_version"].(float64)
	switch {
	case !hasVersion:
		return Status{}, incompatible("its status has no API version")
	case version != Version:
		return Status{}, incompatible(fmt.Sprintf("it has API version %v, but this command needs version %d", version, Version))
	}
	if path := findMissingField(reflect.TypeFor[Status](), fields); path != "" {
		return Status{}, incompatible("its status lacks the field " + path)
	}
	var s Status
	if err := json.Unmarshal(data, &s); err != nil {
		return Status{}, fmt.Errorf("invalid status: %w", err)
	}
	quorum, _ := fields["quorum"].(map[string]any)
	knowsQuorum := quorum["in_sync"] != nil && quorum["ok"] != nil
	if len(s.Followers) > 0 && !knowsQuorum {
		return Status{}, incompatible("its status lists followers, but lacks the state of the quorum")
	}
	return s, nil
}

// findMissingField returns the path of a required field of the type t that the decoded JSON value lacks, such as
// "quorum.size". It returns "" if the value is complete.
func findMissingField(t reflect.Type, value any) string {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch value := value.(type) {
	case []any:
		if t.Kind() != reflect.Slice {
			return ""
		}
		for _, element := range value {
			if path := findMissingField(t.Elem(), element); path != "" {
				return path
			}
		}
	case map[string]any:
		if t.Kind() == reflect.Struct {
			return findMissingStructField(t, value)
		}
	}
	return ""
}

// findMissingStructField implements findMissingField for a struct type.
func findMissingStructField(t reflect.Type, object map[string]any) string {
	for field := range t.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "" || name == "-" {
			continue
		}
		value := object[name]
		kind := field.Type.Kind()
		isOptional := strings.Contains(options, "omit") || kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map
		if value == nil && !isOptional {
			return name
		}
		if path := findMissingField(field.Type, value); path != "" {
			return name + "." + path
		}
	}
	return ""
}
