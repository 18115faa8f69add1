package data

import (
	"reflect"
	"strings"
	"time"

	"baton/node/pkg/escape"
	"baton/tui/component"
)

func sanitizeStrings(fields ...*string) {
	for _, f := range fields {
		*f = escape.Text(*f)
	}
}

// maxStringBytes is the length at which [Sanitized] truncates a string. It exceeds the length of every
// escaped name.
const maxStringBytes = 8 << 10

// Sanitized returns a copy of v with control characters escaped in all exported strings, and with all exported times
// in the local time zone. It copies pointers, slices and maps before changing them, so shared data is not modified.
// A field with the tag text:"lines" keeps its line feeds.
func Sanitized[T any](v T) T {
	sanitizeValue(reflect.ValueOf(&v).Elem())
	return v
}

// sanitizeValue truncates and escapes the strings in v, which must be settable. It replaces pointers,
// slices and maps with sanitized copies.
func sanitizeValue(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		s := v.String()
		if len(s) > maxStringBytes {
			s = component.Prefix(s, maxStringBytes) + "…"
		}
		v.SetString(component.Clean(s))
	case reflect.Struct:
		t, isTime := reflect.TypeAssert[*time.Time](v.Addr())
		if isTime {
			*t = inLocalZone(*t)
			return
		}
		for i := range v.NumField() {
			switch f := v.Field(i); {
			case !f.CanSet(): // the field is unexported
			case f.Kind() == reflect.String && strings.Contains(f.String(), "\n") && v.Type().Field(i).Tag.Get("text") == "lines":
				lines := strings.Split(component.Prefix(f.String(), maxStringBytes), "\n")
				f.SetString(strings.Join(Sanitized(lines), "\n"))
			default:
				sanitizeValue(f)
			}
		}
	case reflect.Array:
		for i := range v.Len() {
			sanitizeValue(v.Index(i))
		}
	case reflect.Pointer:
		if !v.IsNil() {
			v.Set(sanitizedCopy(v.Elem()).Addr())
		}
	case reflect.Slice:
		sanitizeSlice(v)
	case reflect.Map:
		sanitizeMap(v)
	}
}

// inLocalZone converts t to the local time zone. A time that has the local offset keeps its monotonic clock reading.
func inLocalZone(t time.Time) time.Time {
	_, offset := t.Zone()
	_, localOffset := t.Local().Zone()
	if t.IsZero() || offset == localOffset {
		return t
	}
	return t.Local()
}

// sanitizeMap replaces the map v with a copy that has sanitized keys and values, unless it is nil.
func sanitizeMap(v reflect.Value) {
	if v.IsNil() {
		return
	}
	clone := reflect.MakeMapWithSize(v.Type(), v.Len())
	for key, value := range v.Seq2() {
		clone.SetMapIndex(sanitizedCopy(key), sanitizedCopy(value))
	}
	v.Set(clone)
}

// sanitizeSlice replaces the slice v with a sanitized copy, unless it is nil or numeric.
func sanitizeSlice(v reflect.Value) {
	elem := v.Type().Elem().Kind()
	numeric := elem >= reflect.Bool && elem <= reflect.Complex128
	if numeric || v.IsNil() {
		return // the slice contains no strings
	}
	clone := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
	reflect.Copy(clone, v)
	for i := range clone.Len() {
		sanitizeValue(clone.Index(i))
	}
	v.Set(clone)
}

// sanitizedCopy returns an addressable, sanitized copy of v.
func sanitizedCopy(v reflect.Value) reflect.Value {
	clone := reflect.New(v.Type()).Elem()
	clone.Set(v)
	sanitizeValue(clone)
	return clone
}
