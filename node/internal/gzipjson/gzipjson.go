// Package gzipjson encodes and reads the diagnostic files of a node. They hold JSON in the gzip format, which keeps the
// writes small and has a checksum.
package gzipjson

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"baton/store/vfs"
)

// Read decodes a file. It fails if the file or its JSON text exceeds limit bytes. After an error, the value is zero.
func Read[T any](fsys vfs.FS, path string, limit int64) (T, error) {
	var value, zero T
	compressed, err := vfs.ReadFile(fsys, path, limit)
	if err != nil {
		return zero, err
	}
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return zero, err
	}
	text, err := io.ReadAll(io.LimitReader(reader, limit+1))
	if err != nil {
		return zero, err
	}
	if int64(len(text)) > limit {
		return zero, fmt.Errorf("the content exceeds the limit of %d bytes", limit)
	}
	err = json.Unmarshal(text, &value)
	if err != nil {
		return zero, err
	}
	return value, nil
}

// Encoder reuses the buffers of its compressor, which are large. The zero value is ready to use. It is not safe for
// concurrent use.
type Encoder struct{ compressor *gzip.Writer }

// Encode returns the content of the file for a value, and the length of its JSON text in bytes.
func (e *Encoder) Encode(value any) (content []byte, textBytes int, err error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, 0, err
	}
	if e.compressor == nil {
		e.compressor = gzip.NewWriter(nil)
	}
	var compressed bytes.Buffer
	e.compressor.Reset(&compressed)
	_, err = e.compressor.Write(text)
	err = errors.Join(err, e.compressor.Close())
	return compressed.Bytes(), len(text), err
}
