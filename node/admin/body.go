package admin

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/deliverytime"
)

// checkEmptyFields returns an error if a JSON object has a null field, or a blank string in a field that is
// not in mayBeEmpty. The decoder treats both as an absent field, which would select a default.
func checkEmptyFields(object []byte, mayBeEmpty []string) error {
	var fields map[string]fieldState
	if err := json.Unmarshal(object, &fields); err != nil {
		return err
	}
	if fields == nil { // the body is null
		return errors.New("expected a JSON object")
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		state := fields[name]
		if state.null || state.blank && !slices.Contains(mayBeEmpty, name) {
			return fmt.Errorf("the field %s is empty: set a value, or omit the field", name)
		}
	}
	return nil
}

// fieldState classifies a JSON value without copying it.
type fieldState struct{ null, blank bool }

// UnmarshalJSON implements [json.Unmarshaler].
func (s *fieldState) UnmarshalJSON(value []byte) error {
	s.null = string(value) == "null"
	s.blank = value[0] == '"' && len(bytes.TrimSpace(value[1:len(value)-1])) == 0
	return nil
}

// describeJSONError returns the text of a decoding error without the names of Go types.
func describeJSONError(err error) string {
	// encoding/json wraps this error in an UnmarshalTypeError, so this case must be first.
	if _, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return "the field body_base64 is not valid base64"
	}
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if e.Field == "" {
			return "expected a JSON object"
		}
		return fmt.Sprintf("the field %s needs %s", lastFieldName(e.Field), describeJSONType(e.Type))
	}
	if errors.Is(err, io.EOF) {
		return "the body is empty: send a JSON object"
	}
	return strings.TrimPrefix(err.Error(), "json: ")
}

// lastFieldName returns the last name in the path of a [json.UnmarshalTypeError]. The path includes the indexes
// of list elements.
func lastFieldName(path string) string {
	for _, element := range slices.Backward(strings.Split(path, ".")) {
		isIndex := strings.Trim(element, "0123456789") == ""
		if !isIndex {
			return element
		}
	}
	return path
}

// describeJSONType names the JSON values that decode into t.
func describeJSONType(t reflect.Type) string {
	zero := reflect.Zero(t)
	switch {
	case zero.CanUint():
		return "a non-negative integer in its range"
	case zero.CanInt():
		return "an integer in its range"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.String, t == reflect.TypeFor[[]byte]():
		return "a string"
	case t.Kind() == reflect.Slice:
		return "a list"
	}
	return "an object"
}

// publishRequest is the body of a publish request. Its field Expires shadows the embedded one, which
// cannot distinguish the start of 1970 from an absent field.
type publishRequest struct {
	adminapi.Publish
	Expires *string    `json:"expires"`
	Headers headerList `json:"headers"`
}

var errTooManyHeaders = errors.New("the message has too many headers")

// A headerList refuses an oversized list before it allocates memory for it. A decoded header can need ten times
// the size of its JSON.
type headerList []adminapi.Header

// UnmarshalJSON implements [json.Unmarshaler].
func (l *headerList) UnmarshalJSON(list []byte) error {
	var elements []struct{}             // needs no memory
	_ = json.Unmarshal(list, &elements) // the second pass reports the errors
	if len(elements) > broker.HeadersMax {
		return fmt.Errorf("%w (%d, limit %d); put the data into the body", errTooManyHeaders, len(elements), broker.HeadersMax)
	}
	err := decodeStrictJSON(bytes.NewReader(list), (*[]adminapi.Header)(l))
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		e.Field = "headers." + e.Field // encoding/json does not add the enclosing field
	}
	return err
}

// message returns the message of the request. It refuses the fields that would have no effect.
func (r publishRequest) message() (adminapi.Publish, error) {
	m := r.Publish
	m.Headers = r.Headers
	if m.Text != "" && len(m.Binary) > 0 {
		return m, errors.New("set either body or body_base64, not both")
	}
	if r.Expires != nil {
		expires, err := time.Parse(time.RFC3339, *r.Expires)
		if err != nil || expires.UnixMilli() <= 0 {
			return m, errors.New("the field expires needs an RFC 3339 time after the start of 1970, such as 2026-01-31T12:00:00Z")
		}
		m.Expires = adminapi.UnixMilli(expires.UnixMilli())
	}
	for _, h := range m.Headers {
		if isBlank(h.Name) {
			return m, errors.New("a header has no name: give each header a name and a value")
		}
		if slices.Contains(schedulingHeaders, h.Name) {
			return m, fmt.Errorf("this endpoint cannot schedule a message: remove the header %s, or send over STOMP or OpenWire", h.Name)
		}
	}
	return m, nil
}

var schedulingHeaders = []string{deliverytime.HeaderDelay, deliverytime.HeaderPeriod, deliverytime.HeaderRepeat, deliverytime.HeaderCron}
