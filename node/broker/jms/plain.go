package jms

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"baton/node/broker/jms/primitive"
	"baton/store/record"
)

// inflatedMax limits the decompressed size of a body in bytes, to guard against compression bombs.
const inflatedMax = 16 << 20

// reservedHeaders lists the headers that the broker sets. Plain omits properties with these names,
// so that producers cannot forge them.
var reservedHeaders = []string{"destination", "message-id", "subscription", "ack", "redelivered", "receipt", "transaction", "expires", "timestamp", "priority",
	PropertyUser, "JMSXDeliveryCount", HeaderLength, HeaderPersistent, HeaderReplyTo, HeaderOriginal, Header}

// Plain converts a stored message to plain headers and a body, for STOMP clients and operators. It
// returns m itself if m has no envelope.
//
// Properties become headers. A TextMessage becomes UTF-8 text, a MapMessage a JSON object, and a
// StreamMessage a JSON array. The body of an ObjectMessage or BlobMessage is omitted. A compressed
// body is decompressed unless it would exceed 16 MiB.
func Plain(m *record.Message) *record.Message {
	if !slices.ContainsFunc(m.Headers, func(h record.HeaderField) bool { return h.Name == Header }) {
		return m
	}
	b := EnvelopeOf(m.Headers)
	out := *m
	out.Headers = make([]record.HeaderField, 0, len(m.Headers)+4)
	add := func(name, value string) {
		out.Headers = append(out.Headers, record.HeaderField{Name: name, Value: value})
	}
	for _, h := range m.Headers {
		if h.Name != Header {
			out.Headers = append(out.Headers, h)
		}
	}
	fields := len(out.Headers)
	if !m.Transient {
		add(HeaderPersistent, "true") // ActiveMQ also adds the persistent header
	}
	properties, _ := primitive.ParseMap(b.Properties)
	for _, e := range properties {
		if !slices.Contains(reservedHeaders, e.Name) && !slices.ContainsFunc(out.Headers[:fields], func(h record.HeaderField) bool { return h.Name == e.Name }) {
			add(e.Name, FormatValue(e.Value))
		}
	}
	body, is := decompressBody(m.Body, b)
	if is {
		is, body = plainBody(b.Kind, body)
	}
	if out.Body = body; !is {
		add(HeaderLength, "")
	}
	return &out
}

// Opaque reports whether [Plain] omits the content of m. That is so for an ObjectMessage, a
// BlobMessage, and a MapMessage or StreamMessage that cannot be parsed.
func Opaque(m *record.Message) bool {
	switch EnvelopeOf(m.Headers).Kind {
	case 0, TextMessage, BytesMessage:
		return false
	case BlobMessage:
		return true
	}
	return len(m.Body) > 0 && len(Plain(m).Body) == 0
}

// plainBody converts a JMS body for Plain and reports whether the result is text.
func plainBody(kind Kind, body []byte) (text bool, shown []byte) {
	switch kind {
	case TextMessage:
		if len(body) < 4 {
			return true, nil
		}
		if body = body[4:]; primitive.IsPlain(body) {
			return true, body
		}
		return true, []byte(primitive.ParseText(body))
	case BytesMessage:
		return false, body
	case MapMessage:
		if m, err := primitive.ParseMap(body); err == nil {
			return true, appendJSON(nil, m)
		}
	case StreamMessage:
		if all, err := primitive.ParseStream(body); err == nil {
			return true, appendJSON(nil, all)
		}
	}
	return true, nil
}

// decompressBody returns the uncompressed body. If the data is invalid or exceeds inflatedMax, it
// returns body unchanged and false.
func decompressBody(body []byte, b Envelope) (plain []byte, ok bool) {
	if !b.Compressed || len(body) == 0 {
		return body, true
	}
	packed, size := body, -1
	if b.Kind == BytesMessage && len(body) >= 4 {
		// The length of the body precedes the data. The Java client compresses its whole buffer,
		// which is usually longer than the body.
		packed, size = body[4:], int(binary.BigEndian.Uint32(body))
	}
	r, err := zlib.NewReader(bytes.NewReader(packed))
	if err != nil {
		return body, false
	}
	plain, err = io.ReadAll(io.LimitReader(r, inflatedMax+1))
	if err != nil || len(plain) > inflatedMax || len(plain) < size {
		return body, false
	}
	if size >= 0 {
		plain = plain[:size]
	}
	return plain, true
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
		return string(rune(v))
	case bool, int8, int16, int32, int64:
		return fmt.Sprint(v)
	case float32:
		return formatFloat(float64(v), 32)
	case float64:
		return formatFloat(v, 64)
	}
	return string(appendJSON(nil, v))
}

// formatFloat formats f as Java does, for example 1.0, 0.001 and 1.0E10.
func formatFloat(f float64, bits int) string {
	switch size := math.Abs(f); {
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	case math.IsNaN(f):
		return "NaN"
	case f != 0 && (size < 1e-3 || size >= 1e7):
		mantissa, exponent, _ := strings.Cut(strconv.FormatFloat(f, 'e', -1, bits), "e")
		if !strings.Contains(mantissa, ".") {
			mantissa += ".0"
		}
		n, _ := strconv.Atoi(exponent)
		return mantissa + "E" + strconv.Itoa(n)
	}
	s := strconv.FormatFloat(f, 'f', -1, bits)
	if !strings.Contains(s, ".") {
		s += ".0"
	}
	return s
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
			b = appendJSON(append(appendJSON(b, e.Name), ':'), e.Value)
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
		return appendJSON(b, string(rune(v)))
	}
	out, err := json.Marshal(v)
	if err != nil {
		out, _ = json.Marshal(FormatValue(v))
	}
	return append(b, out...)
}
