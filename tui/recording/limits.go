package recording

import (
	"fmt"
	"io"
)

// Limits of a recording. A file can come from anyone, and both gzip and JSON decoding expand their
// input by a factor of hundreds.
const (
	// decodedMax limits the decoded size of one line, and of all parts of one snapshot, in bytes.
	decodedMax = 32 << 20
	partsMax   = 128  // parts of one snapshot; enough for the largest cluster
	listMax    = 1024 // length of an array or object in a part other than "queues"
	queuesMax  = queueBytesMax / queueRowBytes

	// Loading may process expansionBase bytes, and expansionMax more for each byte of the file. Real
	// recordings expand by a factor of about 20.
	expansionBase = 64 << 20
	expansionMax  = 200
)

// Estimated memory for a decoded JSON value without its text, in bytes.
const (
	elementBytes = 512 // an element of an array, which may become a large struct even if it is empty
	memberBytes  = 32  // a member of an object
)

// jsonSize describes the cost of decoding a JSON text.
type jsonSize struct {
	decoded int // estimated memory, in bytes
	longest int // length of the longest array or object
}

// measureJSON estimates the cost of decoding a text, without decoding it. The text may be invalid.
func measureJSON(text []byte) jsonSize {
	type container struct{ valueBytes, length int }
	const depthMax = 10_000 // package json rejects deeper nesting before it allocates
	var open []container
	size := jsonSize{decoded: len(text)}
	countValue := func() {
		if len(open) == 0 {
			return
		}
		innermost := &open[len(open)-1]
		innermost.length++
		size.decoded += innermost.valueBytes
		size.longest = max(size.longest, innermost.length)
	}

	// An opening bracket counts as the first value of its container, and each comma as another value.
	for i := 0; i < len(text) && len(open) <= depthMax; i++ {
		switch text[i] {
		case '"':
			i = endOfString(text, i)
		case '[':
			open = append(open, container{valueBytes: elementBytes})
			countValue()
		case '{':
			open = append(open, container{valueBytes: memberBytes})
			countValue()
		case ',':
			countValue()
		case ']', '}':
			open = open[:max(0, len(open)-1)]
		}
	}
	return size
}

// endOfString returns the index of the quotation mark that ends the string at text[start], or an index
// beyond the text.
func endOfString(text []byte, start int) int {
	i := start + 1
	for i < len(text) && text[i] != '"' {
		if text[i] == '\\' {
			i++ // skip the escaped character
		}
		i++
	}
	return i
}

// checkLine returns an error that wraps [ErrTooBig] if a line is too large to be decoded.
func checkLine(line []byte) error {
	if len(line) > lineMax {
		return fmt.Errorf("%w: one frame has %d bytes (limit %d)", ErrTooBig, len(line), lineMax)
	}
	return checkDecodedSize(measureJSON(line).decoded)
}

func checkDecodedSize(bytes int) error {
	if bytes > decodedMax {
		return fmt.Errorf("%w: one frame needs more than %d MiB of memory", ErrTooBig, decodedMax>>20)
	}
	return nil
}

// part is an undecoded part of a snapshot.
type part struct {
	raw     []byte
	decoded int // see jsonSize
}

// newPart measures a part. It returns an error that wraps [ErrTooBig] if a list in the part is too long.
func newPart(name string, raw []byte) (part, error) {
	limit := listMax
	if name == "queues" {
		limit = queuesMax
	}
	size := measureJSON(raw)
	if size.longest > limit {
		return part{}, fmt.Errorf("%w: a list in the part %.40q has %d entries (limit %d)",
			ErrTooBig, name, size.longest, limit)
	}
	return part{raw: raw, decoded: len(name) + size.decoded}, nil
}

// checkParts returns an error that wraps [ErrTooBig] if the parts of a snapshot are too large together.
func checkParts(parts map[string]part) error {
	if len(parts) > partsMax {
		return fmt.Errorf("%w: one frame has %d parts (limit %d)", ErrTooBig, len(parts), partsMax)
	}
	total := 0
	for _, p := range parts {
		total += p.decoded
	}
	return checkDecodedSize(total)
}

// checkExpansion returns an error that wraps [ErrTooBig] if too many bytes were processed for the bytes
// that were read from the file. This makes the time for loading proportional to the size of the file.
func checkExpansion(processed, read int64) error {
	if processed > expansionBase+expansionMax*read {
		return fmt.Errorf("%w: they expand to more than %d times the size of the file", ErrTooBig, expansionMax)
	}
	return nil
}

// countingReader counts the bytes that are read.
type countingReader struct {
	io.Reader
	bytes int64
}

// Read implements [io.Reader].
func (r *countingReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.bytes += int64(n)
	return n, err
}
