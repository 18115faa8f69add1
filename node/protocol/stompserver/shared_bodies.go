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
		if found, ok := s.inUse.Load(key); ok {
			entry := found.(weakBody)
			if first := entry.first.Value(); first != nil {
				return convertedBody{unsafe.Slice(first, entry.size), entry.form}, nil
			}
		}
		body, form, err := convertBody()
		if err == nil && len(body) >= connector.DetachMin {
			entry := weakBody{first: weak.Make(&body[0]), size: len(body), form: form}
			s.inUse.Store(key, entry)
			runtime.AddCleanup(&body[0], func(entry weakBody) { s.inUse.CompareAndDelete(key, entry) }, entry)
		}
		return convertedBody{body, form}, err
	})
	body := result.(convertedBody)
	return body.bytes, body.form, err
}
