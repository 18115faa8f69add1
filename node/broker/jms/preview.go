package jms

import (
	"bytes"
	"compress/zlib"
	"io"

	"baton/node/broker/jms/primitive"
	"baton/store/record"
)

// A Preview is a result of [Plain] whose body may be incomplete.
type Preview struct {
	Message *record.Message
	Form    Form
	// BodySize is the size of the whole body in bytes. If the body is incomplete, it is the size that
	// the producer declared.
	BodySize int
}

// previewMin is the number of bytes that a preview decompresses at least. The decompressor produces a
// whole window of this size anyway.
const previewMin = 32 << 10

// NewPreview is like [Plain] for a reader that needs only the first n bytes of the body. It decompresses
// only the start of a TextMessage or a BytesMessage, unless n exceeds bodyMax. Other bodies do not
// declare their size, so it decompresses all of them. It never decompresses more than bodyMax bytes.
func NewPreview(m *record.Message, n, bodyMax int) Preview {
	e := EnvelopeOf(m.Headers)
	declaresSize := e.Kind == TextMessage || e.Kind == BytesMessage
	if e.Compressed && declaresSize && n <= bodyMax {
		// A character in modified UTF-8 is at most twice as long as in UTF-8.
		needed := min(2*n+previewMin, bodyMax)
		p, err := previewCompressed(m, e.Kind, needed)
		if err == nil {
			return p
		}
		// Plain reports the fault. It fails at the same place in the body.
	}
	plain, form := Plain(m, PlainOptions{BodyMax: bodyMax})
	return Preview{plain, form, len(plain.Body)}
}

// previewCompressed decompresses at most n bytes of a TextMessage or a BytesMessage.
func previewCompressed(m *record.Message, kind Kind, n int) (Preview, error) {
	content, declaredSize, err := openCompressed(m.Body, kind)
	if err != nil {
		return Preview{}, err
	}
	out := *m
	out.Headers = PlainHeaders(m)
	wanted := min(declaredSize, n)
	out.Body, err = io.ReadAll(io.LimitReader(content, int64(wanted)))
	if err != nil {
		return Preview{}, err
	}
	if len(out.Body) < wanted {
		return Preview{}, errShortBody
	}
	if kind == TextMessage {
		out.Body = primitive.DecodeText(out.Body)
	} else {
		out.Headers = markBinary(out.Headers)
	}
	bodySize := declaredSize
	if declaredSize <= n { // the body is complete, so its converted size is known
		bodySize = len(out.Body)
	}
	return Preview{Message: &out, Form: Exact, BodySize: bodySize}, nil
}

// openCompressed returns the content and the declared size of a compressed TextMessage or BytesMessage. The
// size of a BytesMessage precedes the zlib stream. The size of a text is the start of that stream.
func openCompressed(body []byte, kind Kind) (content io.Reader, size int, err error) {
	if kind == BytesMessage {
		declaredSize, stream := cutLength(body)
		content, err = zlib.NewReader(bytes.NewReader(stream))
		return content, declaredSize, err
	}
	content, err = zlib.NewReader(bytes.NewReader(body))
	if err != nil {
		return nil, 0, err
	}
	length := make([]byte, lengthSize)
	if _, err := io.ReadFull(content, length); err != nil {
		return nil, 0, err
	}
	size, _ = cutLength(length)
	return content, size, nil
}
