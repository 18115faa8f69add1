package primitive

import (
	"errors"
	"fmt"
)

// ErrMalformed is wrapped by all decoding errors.
var ErrMalformed = errors.New("malformed OpenWire data")

// depthMax is the maximum nesting depth of structures, maps and lists.
const depthMax = 8

// A Cursor reads untrusted bytes with bounds checks. It keeps the first error, so callers
// can check once after a series of reads.
type Cursor struct {
	Buf   []byte // unread input; empty after an error
	Err   error  // first error; wraps ErrMalformed
	depth int
}

// Fail records an error, unless one is already recorded, and discards the unread input.
func (c *Cursor) Fail(format string, args ...any) {
	if c.Err == nil {
		c.Err = fmt.Errorf("%w: %s", ErrMalformed, fmt.Sprintf(format, args...))
	}
	c.Buf = nil
}

// Next consumes n bytes and returns them without copying. If fewer are left, it records an
// error and returns nil.
func (c *Cursor) Next(n int) []byte {
	if n < 0 || n > len(c.Buf) {
		c.Fail("a field of %d bytes does not fit in the remaining %d bytes", n, len(c.Buf))
		return nil
	}
	b := c.Buf[:n:n]
	c.Buf = c.Buf[n:]
	return b
}

// Enter starts a nested value. Beyond 8 levels it records an error and returns false.
func (c *Cursor) Enter() bool {
	c.depth++
	if c.depth > depthMax {
		c.Fail("structures are nested more than %d levels deep", depthMax)
		return false
	}
	return true
}

// Leave ends the nested value that [Cursor.Enter] started.
func (c *Cursor) Leave() { c.depth-- }

// End returns the first error. Unread input counts as an error.
func (c *Cursor) End() error {
	if c.Err == nil && len(c.Buf) > 0 {
		c.Fail("%d unexpected trailing bytes", len(c.Buf))
	}
	return c.Err
}
