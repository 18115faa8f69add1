package xstream

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"baton/node/broker/jms/primitive"
)

// An element is a node of a document. It has text or children.
type element struct {
	name, text string
	children   []element
}

// Limits on parsed documents. A map entry has three elements on two levels, so the limits admit all
// maps that package primitive accepts.
const (
	elementsMax = 150_001
	depthMax    = 17
)

// A budget counts the elements of a document that is being parsed.
type budget int

// add counts one element at a depth, starting at 1. It returns an error if the document exceeds
// elementsMax or depthMax.
func (b *budget) add(depth int) error {
	*b++
	if *b > elementsMax || depth > depthMax {
		return fmt.Errorf("the document has more than %d elements or %d levels", elementsMax, depthMax)
	}
	return nil
}

// elementOf converts a value of a [primitive.Map] to an element, which is named after XStream's name for the
// Java type.
func elementOf(value any) element {
	switch v := value.(type) {
	case primitive.Map:
		e := element{name: "map"}
		for _, x := range v {
			e.children = append(e.children, element{
				name:     "entry",
				children: []element{elementOf(x.Name), elementOf(x.Value)},
			})
		}
		return e
	case []any:
		e := element{name: "list"}
		for _, x := range v {
			e.children = append(e.children, elementOf(x))
		}
		return e
	case []byte:
		return element{name: "byte-array", text: base64.StdEncoding.EncodeToString(v)}
	case string:
		return element{name: "string", text: v}
	case primitive.Char:
		return element{name: "char", text: strings.Trim(v.String(), "\x00")}
	case bool:
		return element{name: "boolean", text: strconv.FormatBool(v)}
	case int8:
		return element{name: "byte", text: fmt.Sprint(v)}
	case int16:
		return element{name: "short", text: fmt.Sprint(v)}
	case int32:
		return element{name: "int", text: fmt.Sprint(v)}
	case int64:
		return element{name: "long", text: fmt.Sprint(v)}
	case float32:
		return element{name: "float", text: primitive.FormatFloat(float64(v), 32)}
	case float64:
		return element{name: "double", text: primitive.FormatFloat(v, 64)}
	}
	return element{name: "null"}
}

// mapNames lists XStream's names for Java's map classes.
var mapNames = []string{"map", "linked-hash-map", "hashtable", "concurrent-hash-map", "tree-map"}

// toMap converts a map element, whose children are entries with a name and a value. It reverses
// elementOf.
func (e element) toMap() (primitive.Map, error) {
	if !slices.Contains(mapNames, e.name) || strings.TrimSpace(e.text) != "" {
		return nil, fmt.Errorf("expected a map, found %.40q", e.name)
	}
	m := primitive.Map{}
	for _, entry := range e.children {
		if len(entry.children) != 2 || entry.children[0].name != "string" {
			return nil, errors.New("a map entry must consist of a string and a value")
		}
		name := entry.children[0].text
		if name == "" || len(primitive.AppendText(nil, name)) > math.MaxUint16 {
			return nil, errors.New("the name of a map entry must have 1 to 65535 bytes")
		}
		v, err := entry.children[1].toValue()
		if err != nil {
			return nil, err
		}
		m = append(m, primitive.Entry{Name: name, Value: v})
	}
	return m, nil
}

// toValue converts a map, list or scalar element to a value of a [primitive.Map].
func (e element) toValue() (any, error) {
	if slices.Contains(mapNames, e.name) {
		return e.toMap()
	}
	if e.name == "list" || e.name == "linked-list" {
		list := make([]any, len(e.children))
		for i, child := range e.children {
			var err error
			list[i], err = child.toValue()
			if err != nil {
				return nil, err
			}
		}
		return list, nil
	}
	v, err := parseScalar(e.name, e.text)
	if err != nil || len(e.children) > 0 {
		return nil, fmt.Errorf("%.40q is not a valid value of the type %.40q", e.text, e.name)
	}
	return v, nil
}

// parseScalar parses the text of an element whose XStream type name is kind. It returns
// [errors.ErrUnsupported] for an unknown type, and for a char that is not one UTF-16 code unit.
func parseScalar(kind, text string) (any, error) {
	switch kind {
	case "null":
		return nil, nil
	case "string":
		return text, nil
	case "boolean":
		return strings.EqualFold(text, "true"), nil
	case "char":
		runes := slices.Collect(primitive.Runes(text))
		if len(runes) == 0 {
			return primitive.Char(0), nil
		}
		if len(runes) == 1 && runes[0] <= math.MaxUint16 {
			return primitive.Char(runes[0]), nil
		}
		return nil, errors.ErrUnsupported
	case "byte-array":
		return base64.StdEncoding.DecodeString(strings.Join(strings.Fields(text), ""))
	case "byte":
		n, err := strconv.ParseInt(text, 0, 8)
		return int8(n), err
	case "short":
		n, err := strconv.ParseInt(text, 0, 16)
		return int16(n), err
	case "int":
		n, err := strconv.ParseInt(text, 0, 32)
		return int32(n), err
	case "long":
		return strconv.ParseInt(text, 0, 64)
	case "float":
		f, err := strconv.ParseFloat(text, 32)
		return float32(f), err
	case "double":
		return strconv.ParseFloat(text, 64)
	}
	return nil, errors.ErrUnsupported
}
