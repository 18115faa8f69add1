package openwire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

//go:generate go run ./generate

// Errors of this package. Test with errors.Is.
var (
	// ErrMalformed means that bytes are not what they should be. A stream has lost its
	// framing: nothing after it can be understood.
	ErrMalformed = errors.New("malformed OpenWire data")
	// ErrType means that a frame has a structure that clients and this server do not exchange.
	ErrType = errors.New("unexpected OpenWire type")
)

// depthMax is how deep structures, maps and lists may be nested.
const depthMax = 8

// Type is the number of a structure on the wire.
type Type uint8

// Structure is whatever has a type number.
type Structure interface {
	Type() Type
	fields(*codec)
}

// Command is what a frame can hold.
type Command interface {
	Structure
	// Base returns the fields that all commands have; of a WireFormatInfo they are empty.
	Base() *BaseCommand
}

// Base implements Command.
func (b *BaseCommand) Base() *BaseCommand { return b }

// Base implements Command.
func (*WireFormatInfo) Base() *BaseCommand { return &BaseCommand{} }

// Throwable is an exception. Class is a Java name and no more than text here; the zero
// value is null. Stack traces have to be off, which Answer sees to.
type Throwable struct{ Class, Message string }

// Decode returns the command of a frame, without the size before it. Blocks of bytes in
// the command alias frame. Errors: ErrMalformed, ErrType.
func Decode(frame []byte) (Command, error) {
	if len(frame) == 0 {
		return nil, fmt.Errorf("%w: an empty frame", ErrMalformed)
	}
	cmd, ok := newStructure(Type(frame[0])).(Command)
	if !ok {
		return nil, fmt.Errorf("%w: %d is no command", ErrType, frame[0])
	}
	c := codec{b: frame[1:]}
	cmd.fields(&c)
	if err := c.end(); err != nil {
		return nil, fmt.Errorf("command of type %d: %w", frame[0], err)
	}
	return cmd, nil
}

// Append appends the frame of a command, with its size. It only reads cmd. What the wire
// cannot hold is cut: strings after 65535 bytes, arrays after 32767 elements.
func Append(dst []byte, cmd Command) []byte {
	at := len(dst)
	c := codec{b: append(dst, 0, 0, 0, 0, byte(cmd.Type())), writing: true}
	cmd.fields(&c)
	binary.BigEndian.PutUint32(c.b[at:], uint32(len(c.b)-at-4))
	return c.b
}

// A codec reads or writes the fields of a structure: there is one list of them, and it is
// gone through in both directions. Each method takes the address of a field, which it
// fills in or only reads.
type codec struct {
	b        []byte // what is left to read, or what was written
	writing  bool
	checking bool  // nothing is made of what is read
	values   int   // of maps and lists, so far
	depth    int   // of structures that hold any structure
	err      error // why reading ended; then b is empty and fields keep their zero value
}

func (c *codec) fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf("%w: %s", ErrMalformed, fmt.Sprintf(format, args...))
	}
	c.b = nil
}

// next returns the next n bytes, nil if there are fewer.
func (c *codec) next(n int) []byte {
	if n < 0 || n > len(c.b) {
		c.fail("a field of %d bytes, %d are left", n, len(c.b))
		return nil
	}
	b := c.b[:n:n]
	c.b = c.b[n:]
	return b
}

func (c *codec) magic() {
	const magic = "ActiveMQ"
	if c.writing {
		c.b = append(c.b, magic...)
	} else if b := c.next(len(magic)); string(b) != magic {
		c.fail("no WireFormatInfo")
	}
}

func (c *codec) bool(v *bool) {
	if c.writing {
		c.b = append(c.b, 0)
		if *v {
			c.b[len(c.b)-1] = 1
		}
	} else if b := c.next(1); b != nil {
		if b[0] > 1 {
			c.fail("a boolean is %d", b[0])
		}
		*v = b[0] == 1
	}
}

func (c *codec) int8(v *int8) {
	if c.writing {
		c.b = append(c.b, byte(*v))
	} else if b := c.next(1); b != nil {
		*v = int8(b[0])
	}
}

func (c *codec) int32(v *int32) {
	if c.writing {
		c.b = binary.BigEndian.AppendUint32(c.b, uint32(*v))
	} else if b := c.next(4); b != nil {
		*v = int32(binary.BigEndian.Uint32(b))
	}
}

func (c *codec) int64(v *int64) {
	if c.writing {
		c.b = binary.BigEndian.AppendUint64(c.b, uint64(*v))
	} else if b := c.next(8); b != nil {
		*v = int64(binary.BigEndian.Uint64(b))
	}
}

// there reads or writes the byte that says whether a value follows.
func (c *codec) there(is bool) bool {
	c.bool(&is)
	return is
}

// string has null and the empty string as one; it writes null.
func (c *codec) string(v *string) {
	if !c.there(*v != "") {
		return
	}
	if c.writing {
		c.b = appendString(c.b, *v)
	} else if n := c.next(2); n != nil {
		*v = ParseText(c.next(int(binary.BigEndian.Uint16(n))))
	}
}

// text is a string whose null and empty string differ for applications.
func (c *codec) text(v **string) {
	if !c.there(*v != nil) {
		return
	}
	if c.writing {
		c.b = appendString(c.b, **v)
	} else if n := c.next(2); n != nil {
		s := ParseText(c.next(int(binary.BigEndian.Uint16(n))))
		*v = &s
	}
}

func (c *codec) bytes(v *[]byte) {
	if !c.there(*v != nil) {
		return
	}
	n := int32(len(*v))
	c.int32(&n)
	if c.writing {
		c.b = append(c.b, *v...)
	} else if c.err == nil {
		*v = c.next(int(n))
	}
}

// key is a block of bytes that is part of a name: it is never null.
func (c *codec) key(v *string) {
	b := []byte(*v)
	c.bytes(&b)
	*v = string(b)
}

func (c *codec) throwable(v *Throwable) {
	if c.there(*v != Throwable{}) {
		c.string(&v.Class)
		c.string(&v.Message)
	}
}

// object reads or writes whether a structure of type t follows.
func (c *codec) object(is bool, t Type) bool {
	if is {
		return c.variant(&t, t, t)
	}
	kind := Type(0)
	return c.variant(&kind, t, t)
}

// variant reads or writes whether a structure follows whose type is one of first to last;
// 0 is null.
func (c *codec) variant(t *Type, first, last Type) bool {
	if !c.there(*t != 0) {
		return false
	}
	if c.writing {
		c.b = append(c.b, byte(*t))
		return true
	}
	b := c.next(1)
	if b == nil {
		return false
	}
	if *t = Type(b[0]); *t < first || *t > last {
		c.fail("a field of type %d where %d is due", *t, first)
		return false
	}
	return true
}

func (c *codec) any(v *Structure) {
	t := Type(0)
	if c.writing && *v != nil {
		t = (*v).Type()
	}
	if !c.variant(&t, 1, 255) {
		return
	}
	if !c.writing {
		if *v = newStructure(t); *v == nil {
			c.fail("a field of type %d", t)
			return
		}
	}
	if c.deeper() {
		(*v).fields(c)
		c.higher()
	}
}

// deeper goes into something that can hold its like. It fails if that is too deep.
func (c *codec) deeper() bool {
	if c.depth++; c.depth > depthMax {
		c.fail("more than %d structures within each other", depthMax)
		return false
	}
	return true
}

func (c *codec) higher() { c.depth-- }

func (c *codec) message(v **Message) {
	var s Structure
	if *v != nil {
		s = *v
	}
	c.any(&s)
	if m, ok := s.(*Message); ok {
		*v = m
	} else if s != nil {
		c.fail("a field of type %d where a message is due", s.Type())
	}
}

// array reads an element at a time, so that its count allocates nothing.
func (c *codec) array(v *[]Structure) {
	if !c.there(*v != nil) {
		return
	}
	if c.writing {
		all := (*v)[:min(len(*v), math.MaxInt16)]
		c.b = binary.BigEndian.AppendUint16(c.b, uint16(len(all)))
		for i := range all {
			c.any(&all[i])
		}
		return
	}
	b := c.next(2)
	if b == nil {
		return
	}
	n := int(int16(binary.BigEndian.Uint16(b)))
	if n < 0 || n > len(c.b) {
		c.fail("an array of %d elements in %d bytes", n, len(c.b))
		return
	}
	*v = []Structure{}
	for ; n > 0 && c.err == nil; n-- {
		var s Structure
		c.any(&s)
		*v = append(*v, s)
	}
}
