package auth

import (
	"context"
	"hash/maphash"
	"net/netip"
	"sync"
	"time"
)

const (
	throttleWindow         = time.Minute
	failuresBeforeThrottle = 10          // failed logins per address and window before throttling starts
	failureDelay           = time.Second // duration of each further failed login
	// slowFailureDelay is the minimum duration of a failed login if the users file has a PBKDF2 hash.
	// It hides the variation of the hashing time.
	slowFailureDelay = 500 * time.Millisecond
	// guessesBeforeBypassEnds is the number of attempts per user, address and window after which
	// cached passcodes are throttled too.
	guessesBeforeBypassEnds = 300
	maxCounters             = 1 << 16 // keys per windowCounter; about 5 MiB
)

// throttleKey is a keyed hash of a user name, an address or a passcode, or of several of them. Its
// size does not depend on client input.
type throttleKey uint64

var throttleSeed = maphash.MakeSeed()

func keyOf[T comparable](v T) throttleKey {
	return throttleKey(maphash.Comparable(throttleSeed, v))
}

// networkOf returns the address under which a client's failed logins are counted. IPv6 addresses
// are grouped by /64 prefix, because one host can use many of them.
func networkOf(address string) string {
	ip, err := netip.ParseAddr(address)
	if err != nil || ip.Unmap().Is4() {
		return address
	}
	p, _ := ip.Prefix(64)
	return p.String()
}

// windowCounter counts events per key in windows of throttleWindow. It resets all counts when it
// holds maxCounters keys. The zero value is ready to use, and is safe for concurrent use.
type windowCounter struct {
	mu     sync.Mutex
	counts map[throttleKey]windowCount
}

type windowCount struct {
	start, last time.Time // times of the first and the latest event of the window
	events      int
}

// add counts an event and returns the number of events in the key's current window. If a new key would
// exceed maxCounters, add first discards all counts.
func (w *windowCounter) add(key throttleKey) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	c, ok := w.counts[key]
	overflows := !ok && len(w.counts) >= maxCounters
	if w.counts == nil || overflows {
		w.counts = map[throttleKey]windowCount{}
	}
	c.last = time.Now()
	if c.last.Sub(c.start) >= throttleWindow {
		c.start = c.last
		c.events = 0
	}
	c.events++
	w.counts[key] = c
	return c.events
}

// recent returns the number of events in the key's latest window. It returns 0 if the key had no
// event for throttleWindow.
func (w *windowCounter) recent(key throttleKey) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if c := w.counts[key]; time.Since(c.last) < throttleWindow {
		return c.events
	}
	return 0
}

// semaphore is a counting semaphore that serves its waiters in FIFO order.
type semaphore chan struct{}

// acquire returns ErrBusy if ctx ends first.
func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ErrBusy
	}
}

func (s semaphore) release() { <-s }

// keyedMutex provides one mutex per key. A key uses memory only while its mutex is held or awaited.
// The zero value is ready to use.
type keyedMutex struct {
	mu    sync.Mutex
	locks map[throttleKey]*keyLock
}

type keyLock struct {
	semaphore
	references int // the holder and the waiters
}

// lock waits for the mutex of a key. It returns ErrBusy if ctx ends first. Any goroutine may call unlock,
// exactly once.
func (m *keyedMutex) lock(ctx context.Context, key throttleKey) (unlock func(), err error) {
	l := m.reference(key)
	if err := l.acquire(ctx); err != nil {
		m.dereference(key, l)
		return nil, err
	}
	return func() {
		l.release()
		m.dereference(key, l)
	}, nil
}

// reference returns the lock of a key, and creates it if necessary. The caller must call dereference.
func (m *keyedMutex) reference(key throttleKey) *keyLock {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.locks == nil {
		m.locks = map[throttleKey]*keyLock{}
	}
	l := m.locks[key]
	if l == nil {
		l = &keyLock{semaphore: make(semaphore, 1)}
		m.locks[key] = l
	}
	l.references++
	return l
}

// dereference drops a reference to the lock l of a key. It deletes the lock after the last reference.
func (m *keyedMutex) dereference(key throttleKey, l *keyLock) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l.references--
	if l.references == 0 {
		delete(m.locks, key)
	}
}
