package export

import (
	"encoding/base64"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"baton/node/broker/jms"
	"baton/node/broker/jms/header"
	"baton/node/client"
)

// Values of the key body_type.
const (
	bodyText     = "text"
	bodyBytes    = "bytes"
	bodyNullText = "null-text" // a JMS TextMessage whose text is null
	bodyNone     = "none"      // a JMS Message, which has no body
)

// headerCluster is the entry of headers that records the cluster of a message. A load never sends it. It is not a key of the
// line, because earlier builds refuse unknown keys.
const headerCluster = "baton-cluster"

// line is one exported message.
type line struct {
	ID            string            `json:"id"`
	Destination   string            `json:"destination"`
	Redelivered   bool              `json:"redelivered"`
	Headers       map[string]string `json:"headers"`
	PropertyTypes map[string]string `json:"property_types,omitempty"`
	BodyType      string            `json:"body_type"`
	Body          *string           `json:"body,omitempty"`
	BodyBase64    *string           `json:"body_base64,omitempty"`
}

// Format returns a message as one line of JSON, including the line end. Of a repeated header, it keeps the
// first value. It fails if the line cannot represent a header or a JMS property. JMS properties have
// their types only if the subscription has the header [stomp.HeaderExport].
func Format(m *client.Message) ([]byte, error) {
	return format(m, m.Peer())
}

// format implements Format for a message from the given broker.
func format(m *client.Message, from client.Peer) ([]byte, error) {
	l, err := newLine(m, from)
	if err != nil {
		return nil, fmt.Errorf("cannot export message %s: %w; use \"baton queue migrate\" or \"baton queue move\"", m.ID, err)
	}
	const headerBytes = 64 // estimate
	return l.appendJSON(make([]byte, 0, len(m.Body)+headerBytes*len(l.Headers))), nil
}

func newLine(m *client.Message, from client.Peer) (*line, error) {
	l := &line{
		ID:            m.ID,
		Destination:   m.Destination,
		Redelivered:   m.Redelivered,
		Headers:       make(map[string]string, len(m.Headers)),
		PropertyTypes: map[string]string{},
	}
	for _, h := range m.Headers {
		_, repeated := l.Headers[h.Name]
		if !repeated && !header.Is(h.Name, header.Shovel) {
			l.Headers[h.Name] = h.Value
		}
	}

	if from.Restores && from.BrokerID != "" && strings.HasPrefix(m.Destination, "/queue/") {
		l.Headers[headerCluster] = from.BrokerID
	}

	var portable jms.Portable
	if from.Shovel { // without the shovel extension, a producer could have forged the headers
		var err error
		portable, err = jms.ParsePortable(m.Get)
		if err != nil {
			return nil, err
		}
	}
	if err := l.addProperties(portable.Properties); err != nil {
		return nil, err
	}
	for name, value := range l.Headers {
		if !utf8.ValidString(name) || !utf8.ValidString(value) {
			return nil, fmt.Errorf("the header %q is not valid UTF-8", name)
		}
	}

	l.BodyType = bodyTypeOf(m, portable)
	if utf8.Valid(m.Body) {
		l.Body = new(string(m.Body))
	} else {
		l.BodyBase64 = new(base64.StdEncoding.EncodeToString(m.Body))
	}
	return l, nil
}

func bodyTypeOf(m *client.Message, portable jms.Portable) string {
	_, hasLength := m.Lookup(jms.HeaderLength)
	switch {
	case portable.NullText:
		return bodyNullText
	case portable.Kind == jms.Message && len(m.Body) == 0:
		return bodyNone
	case hasLength && !strings.EqualFold(m.Get(jms.HeaderKind), bodyText):
		return bodyBytes
	}
	return bodyText
}

// Message holds the headers and the body of the SEND frame that loads an exported message.
type Message struct {
	Headers map[string]string // never nil
	Body    []byte
	// NeedsShovel is true if the message has JMS types, which a broker without the shovel extension would lose.
	NeedsShovel bool
	// Cluster is the broker ID of the cluster that has exported the message, or "" if the line records none. Destination
	// is the place of the message there, such as /queue/orders.
	Cluster, Destination string
}

// ReturnsTo reports whether a load into a destination of a cluster puts the message back where it was.
func (m Message) ReturnsTo(cluster, destination string) bool {
	return m.Cluster != "" && m.Cluster == cluster && m.Destination == destination
}

// Parse converts a line of [Format] to a new message. It omits the headers that describe the old delivery, and
// those that could make the broker discard or delay the message: the message ID, the redelivery state, the
// deduplication ID, the schedule and the expiration time. If the line has no body_type, body is a text and
// body_base64 is bytes.
func Parse(text []byte) (Message, error) {
	l, err := decodeLine(text)
	if err != nil {
		return Message{}, err
	}
	body, err := l.decodeBody()
	if err != nil {
		return Message{}, err
	}
	portable, err := l.portableKind(body)
	if err != nil {
		return Message{}, err
	}
	portable.Properties, err = l.encodeProperties()
	if err != nil {
		return Message{}, err
	}

	m := Message{
		Headers:     map[string]string{},
		Body:        body,
		Destination: l.Destination,
		NeedsShovel: portable.Properties != nil || portable.NullText || portable.Kind == jms.Message,
	}
	for _, name := range slices.Sorted(maps.Keys(l.Headers)) {
		_, isProperty := l.PropertyTypes[name]
		switch {
		case isProperty:
		case name == headerCluster:
			m.Cluster = l.Headers[name]
		case strings.HasPrefix(name, propertyPrefix):
			return Message{}, fmt.Errorf("the header %q needs an entry in property_types", name)
		case name == "" || strings.ContainsRune(name+l.Headers[name], 0):
			return Message{}, fmt.Errorf("the header %q has no name or contains NUL, which STOMP does not allow", name)
		case !header.Is(name, header.NotLoaded):
			m.Headers[name] = l.Headers[name]
		}
	}
	if m.NeedsShovel {
		maps.Insert(m.Headers, portable.Headers())
	} else if portable.Kind == jms.TextMessage { // the client adds content-length, which implies bytes
		m.Headers[jms.HeaderKind] = bodyText
	}
	return m, nil
}

// decodeLine decodes exactly one JSON object. It rejects unknown and repeated keys.
func decodeLine(text []byte) (*line, error) {
	l := &line{}
	err := jsonv2.Unmarshal(text, l, jsonv2.RejectUnknownMembers(true))
	if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		switch {
		case errors.Is(e, io.ErrUnexpectedEOF):
			return nil, errors.New("the line is truncated; each message must be on one line, as in the output of jq -c")
		case errors.Is(e, jsontext.ErrDuplicateName):
			return nil, fmt.Errorf("the key %q is repeated", e.JSONPointer.LastToken())
		}
		return nil, fmt.Errorf("the line is not an exported message: %w", e.Err)
	}
	e, ok := errors.AsType[*jsonv2.SemanticError](err)
	switch {
	case !ok:
		return l, err
	case errors.Is(e, jsonv2.ErrUnknownName):
		return nil, fmt.Errorf("the line is not an exported message: unknown field %q", e.JSONPointer.LastToken())
	case e.JSONPointer == "":
		return nil, errors.New("the line is not a JSON object")
	}
	field, _, _ := strings.Cut(string(e.JSONPointer[1:]), "/") // the path can end with a map key, which can hold control characters
	return nil, fmt.Errorf("%s cannot hold a JSON %s", field, kindNames[e.JSONKind])
}

var kindNames = map[jsontext.Kind]string{'"': "string", '0': "number", 't': "bool", 'f': "bool", '{': "object", '[': "array"}

func (l *line) decodeBody() ([]byte, error) {
	if (l.Body == nil) == (l.BodyBase64 == nil) {
		return nil, errors.New("the line must have either body or body_base64")
	}
	if l.Body != nil {
		return []byte(*l.Body), nil
	}
	body, err := base64.StdEncoding.DecodeString(*l.BodyBase64)
	if err != nil {
		return nil, fmt.Errorf("body_base64 is invalid: %w", err)
	}
	return body, nil
}

// portableKind returns the JMS message type of the line, without properties.
func (l *line) portableKind(body []byte) (jms.Portable, error) {
	switch l.BodyType {
	case "":
		if l.Body == nil {
			return jms.Portable{Kind: jms.BytesMessage}, nil
		}
		return jms.Portable{Kind: jms.TextMessage}, nil
	case bodyText:
		return jms.Portable{Kind: jms.TextMessage}, nil
	case bodyBytes:
		return jms.Portable{Kind: jms.BytesMessage}, nil
	case bodyNullText, bodyNone:
		if len(body) > 0 {
			return jms.Portable{}, fmt.Errorf("body_type is %s, but the body is not empty", l.BodyType)
		}
		if l.BodyType == bodyNone {
			return jms.Portable{Kind: jms.Message}, nil
		}
		return jms.Portable{Kind: jms.TextMessage, NullText: true}, nil
	}
	return jms.Portable{}, fmt.Errorf("body_type is %q, but must be text, bytes, null-text or none", l.BodyType)
}
