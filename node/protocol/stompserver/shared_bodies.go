package stompserver

import (
	"runtime"
	"sync"
	"unsafe"
	"weak"

	"golang.org/x/sync/singleflight"

	"baton/node/broker/jms"
	"baton/node/protocol/connector"
)

// sharedBodies lets the consumers of a message share its converted body, so that subscribers do not
// multiply the memory for a decompression or a transformation. It retains a body only while a consumer
// does. The zero value is ready to use, and is safe for concurrent use.
type sharedBodies struct {
	converting singleflight.Group
	inUse      sync.Map // weakBody by key
}

type convertedBody struct {
	bytes []byte
	form  jms.Form
}

type weakBody struct {
	first weak.Pointer[byte]
	size  int
	form  jms.Form
}

// convert implements [jms.PlainOptions.Share]. Concurrent calls with one key share a conversion. A body
// of at least [connector.DetachMin] bytes is also returned to later calls, until it is garbage
// collected.
func (s *sharedBodies) convert(key string, convertBody func() ([]byte, jms.Form, error)) ([]byte, jms.Form, error) {
	result, err, _ := s.converting.Do(key, func() (any, error) {
		if shared, ok := s.lookup(key); ok {
			return shared, nil
		}
		body, form, err := convertBody()
		if err == nil && len(body) >= connector.DetachMin {
			s.add(key, body, form)
		}
		return convertedBody{body, form}, err
	})
	body := result.(convertedBody)
	return body.bytes, body.form, err
}

// lookup returns the body with the given key, unless it is unknown or has been garbage collected.
func (s *sharedBodies) lookup(key string) (convertedBody, bool) {
	found, ok := s.inUse.Load(key)
	if !ok {
		return convertedBody{}, false
	}
	entry := found.(weakBody)
	firstByte := entry.first.Value()
	if firstByte == nil {
		return convertedBody{}, false
	}
	return convertedBody{unsafe.Slice(firstByte, entry.size), entry.form}, true
}

// add stores a weak reference to a non-empty body. The entry is removed when the body is garbage collected.
func (s *sharedBodies) add(key string, body []byte, form jms.Form) {
	entry := weakBody{first: weak.Make(&body[0]), size: len(body), form: form}
	s.inUse.Store(key, entry)
	remove := func(entry weakBody) { s.inUse.CompareAndDelete(key, entry) }
	runtime.AddCleanup(&body[0], remove, entry)
}
