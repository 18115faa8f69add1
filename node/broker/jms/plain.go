package jms

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"baton/node/broker/jms/header"
	"baton/node/broker/jms/primitive"
	"baton/node/broker/limit"
	"baton/store/record"
)

// A Form states how the body of a result of [Plain] relates to the producer's body.
type Form uint8

const (
	// Exact is the producer's bytes, or its text in UTF-8. See [primitive.DecodeText].
	Exact Form = iota
	// Converted is a MapMessage or StreamMessage as text. The text is not a JMS body of that kind.
	Converted
	// Opaque is the serialized object of an ObjectMessage, or the empty body of a BlobMessage.
	Opaque
	// Unreadable is the stored body, which is malformed or too large to decode. The header
	// [HeaderTransformationError] gives the reason.
	Unreadable
)

// PlainOptions configures [Plain].
type PlainOptions struct {
	BodyMax int // maximum size in bytes of a decompressed body, and of the escapes in a map or stream as text
	// Transformation is the transformation that a STOMP consumer requested, or "". It replaces the
	// message's own, except for a BytesMessage.
	Transformation string
	// NullAsText converts a null property to a header with the value "null", as ActiveMQ does. By default, the
	// property is omitted.
	NullAsText bool
	// Share, if not nil, performs each conversion that can enlarge a body. It may return an earlier result
	// with the same key instead of calling convert.
	Share func(key string, convert func() ([]byte, Form, error)) ([]byte, Form, error)
}

// Plain converts a stored message to plain headers and a body, for STOMP clients and operators. It
// returns m itself if there is nothing to convert. The result may share its body with m.
//
// Properties become headers, and the body is decompressed. A TextMessage becomes UTF-8 text, a
// MapMessage a JSON object or the text of its transformation, and a StreamMessage a JSON array.
func Plain(m *record.Message, o PlainOptions) (*record.Message, Form) {
	hasEnvelope := hasHeader(m.Headers, Header)
	if hasEnvelope {
		return convertJMS(m, o)
	}
	if o.Transformation == "" || hasHeader(m.Headers, HeaderLength) { // HeaderLength marks a binary body
		return m, Exact
	}
	out := *m
	out.Headers = setHeader(slices.Clone(m.Headers), HeaderTransformation, o.Transformation)
	return &out, Exact
}

// PlainHeaders returns a copy of the headers of m in which the properties replace the envelope. It omits
// a property that is null, or has a reserved name or the name of a stored header.
func PlainHeaders(m *record.Message) []record.HeaderField { return plainHeaders(m, false) }

// plainHeaders implements PlainHeaders. See [PlainOptions] for nullAsText.
func plainHeaders(m *record.Message, nullAsText bool) []record.HeaderField {
	headers := storedHeaders(m)
	storedCount := len(headers)
	properties, _ := primitive.ParseMap(EnvelopeOf(m.Headers).Properties)
	for _, property := range properties {
		reserved := header.Is(property.Name, header.Reserved|header.Derived)
		isAbsent := property.Value == nil && !nullAsText
		if !reserved && !isAbsent && !hasHeader(headers[:storedCount], property.Name) {
			headers = append(headers, record.HeaderField{
				Name:  validText(property.Name),
				Value: validText(FormatValue(property.Value)),
			})
		}
	}
	return headers
}

// storedHeaders returns a copy of the headers of m without the envelope. Like ActiveMQ, it adds the header
// persistent to a persistent message.
func storedHeaders(m *record.Message) []record.HeaderField {
	const expectedProperties = 4
	headers := make([]record.HeaderField, 0, len(m.Headers)+expectedProperties)
	for _, h := range m.Headers {
		if h.Name != Header {
			headers = append(headers, h)
		}
	}
	if !m.NonPersistent {
		headers = setHeader(headers, HeaderPersistent, "true")
	}
	return headers
}

func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

func hasHeader(headers []record.HeaderField, name string) bool {
	return slices.ContainsFunc(headers, func(h record.HeaderField) bool { return h.Name == name })
}

// headerValue returns the value of a header, or "".
func headerValue(headers []record.HeaderField, name string) string {
	for _, h := range headers {
		if h.Name == name {
			return h.Value
		}
	}
	return ""
}

// setHeader replaces or appends a header. It modifies the slice.
func setHeader(headers []record.HeaderField, name, value string) []record.HeaderField {
	headers = slices.DeleteFunc(headers, func(h record.HeaderField) bool { return h.Name == name })
	return append(headers, record.HeaderField{Name: name, Value: value})
}

// markBinary marks a body as binary. Only the presence of [HeaderLength] matters, so its value is empty. It
// modifies the slice.
func markBinary(headers []record.HeaderField) []record.HeaderField {
	return setHeader(headers, HeaderLength, "")
}

// convertShared calls convertBody, through o.Share if the body can grow.
func convertShared(stored []byte, e Envelope, o PlainOptions) ([]byte, Form, error) {
	canGrow := e.Compressed || e.Kind == MapMessage || e.Kind == StreamMessage
	if o.Share == nil || !canGrow {
		return convertBody(stored, e, o)
	}
	key := fmt.Sprintf("%x %d %t %d %s", sha256.Sum256(stored), e.Kind, e.Compressed, o.BodyMax, o.Transformation)
	return o.Share(key, func() ([]byte, Form, error) { return convertBody(stored, e, o) })
}

// convertJMS implements Plain for a message with a JMS envelope. If the body cannot be converted, the result has the
// stored body and a header with the error.
func convertJMS(m *record.Message, o PlainOptions) (*record.Message, Form) {
	envelope := EnvelopeOf(m.Headers)
	out := *m
	out.Headers = plainHeaders(m, o.NullAsText)
	if envelope.Kind == MapMessage {
		requested := cmp.Or(o.Transformation, headerValue(out.Headers, HeaderTransformation))
		o.Transformation = mapTransformation(requested)
	}
	if o.Transformation != "" && envelope.Kind != BytesMessage {
		out.Headers = setHeader(out.Headers, HeaderTransformation, o.Transformation)
	}

	body, form, err := convertShared(m.Body, envelope, o)
	if err != nil {
		body = m.Body
		form = Unreadable
		out.Headers = setHeader(out.Headers, HeaderTransformationError, err.Error())
	}
	out.Body = body
	if envelope.Kind == BytesMessage || form == Opaque || form == Unreadable {
		out.Headers = markBinary(out.Headers)
	}
	return &out, form
}

// convertBody decompresses a stored body for Plain, and converts a text, map or stream to UTF-8 text. It fails
// if the body is malformed, or if the decompressed body or its escape sequences exceed o.BodyMax.
func convertBody(stored []byte, e Envelope, o PlainOptions) ([]byte, Form, error) {
	body, err := decodeBody(stored, e, o.BodyMax)
	if err != nil {
		return nil, Unreadable, err
	}
	var value any
	switch e.Kind {
	case TextMessage:
		return primitive.DecodeText(body), Exact, nil
	case MapMessage:
		value, err = primitive.ParseMap(body)
	case StreamMessage:
		value, err = primitive.ParseStream(body)
	case ObjectMessage, BlobMessage:
		return body, Opaque, nil
	default:
		return body, Exact, nil
	}
	if err != nil {
		return nil, Unreadable, err
	}

	// Only a map or a stream remains to be formatted.
	escapesSize := escapeBytes * countEscapes(value)
	if escapesSize > o.BodyMax {
		return nil, Unreadable, limit.Errorf("--max-body", "the body as text exceeds the maximum body size")
	}
	if m, isMap := value.(primitive.Map); isMap {
		return formatMap(m, o.Transformation), Converted, nil
	}
	return appendJSON(nil, value), Converted, nil
}

// escapeBytes is the number of bytes that an escape sequence adds to a character in JSON or XML.
const escapeBytes = 5

// countEscapes returns the number of characters in the strings of v that may need an escape sequence.
func countEscapes(v any) (n int) {
	switch v := v.(type) {
	case string:
		for _, r := range v {
			if r == utf8.RuneError || unicode.IsControl(r) || strings.ContainsRune(`"'<>&\`, r) {
				n++
			}
		}
	case primitive.Map:
		for _, e := range v {
			n += countEscapes(e.Name) + countEscapes(e.Value)
		}
	case []any:
		for _, x := range v {
			n += countEscapes(x)
		}
	}
	return n
}

// FormatValue formats a property value as Java's toString does. Maps, lists and byte slices become
// JSON.
func FormatValue(v any) string {
	switch v := v.(type) {
	case nil:
		return "null"
	case string:
		return v
	case primitive.Char:
		return v.String()
	case bool, int8, int16, int32, int64:
		return fmt.Sprint(v)
	case float32:
		return primitive.FormatFloat(float64(v), 32)
	case float64:
		return primitive.FormatFloat(v, 64)
	}
	return string(appendJSON(nil, v))
}

// appendJSON appends v as JSON, preserving the order of map entries. NaN and infinities become
// strings.
func appendJSON(b []byte, v any) []byte {
	switch v := v.(type) {
	case primitive.Map:
		b = append(b, '{')
		for i, e := range v {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendJSON(b, e.Name)
			b = append(b, ':')
			b = appendJSON(b, e.Value)
		}
		return append(b, '}')
	case []any:
		b = append(b, '[')
		for i, x := range v {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendJSON(b, x)
		}
		return append(b, ']')
	case primitive.Char:
		return primitive.AppendJSONString(b, v.String())
	case string:
		return primitive.AppendJSONString(b, v)
	}
	out, err := json.Marshal(v)
	if err != nil { // NaN or an infinity
		out, _ = json.Marshal(FormatValue(v))
	}
	return append(b, out...)
}
