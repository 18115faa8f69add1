package events

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

const (
	repeatInterval = time.Minute // minimum time between two identical events
	MaxRepeatKeys  = 64          // bounds the memory that unauthenticated peers can use
)

// RepeatFilter suppresses repetitions of an event or log message. The zero value is ready to use,
// and it is safe for concurrent use.
type RepeatFilter struct {
	mu       sync.Mutex
	reported map[string]time.Time
}

// Allow reports whether the event identified by key should be reported now. If so, it suppresses the
// key for repeatInterval. It refuses all keys while MaxRepeatKeys are suppressed.
func (f *RepeatFilter) Allow(key string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.reported, func(_ string, at time.Time) bool { return time.Since(at) >= repeatInterval })
	if _, seen := f.reported[key]; seen || len(f.reported) >= MaxRepeatKeys {
		return false
	}
	if f.reported == nil {
		f.reported = map[string]time.Time{}
	}
	f.reported[key] = time.Now()
	return true
}

// ReloadError holds the error text of the latest reload, or "" if it succeeded. It is safe for
// concurrent use.
type ReloadError struct{ text atomic.Value }

// Set records the result of a reload and reports whether it is a new error.
func (e *ReloadError) Set(err error) (isNew bool) {
	if err == nil {
		e.text.Store("")
		return false
	}
	previous := e.text.Swap(err.Error())
	return previous != err.Error()
}

// Get returns the text of the latest error, or "".
func (e *ReloadError) Get() string {
	text, _ := e.text.Load().(string)
	return text
}
