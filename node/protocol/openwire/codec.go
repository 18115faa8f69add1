package openwire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"baton/node/broker/jms/primitive"
)

//go:generate go run ./generate

// Errors of this package, to be tested with [errors.Is].
var (
	// ErrMalformed means that the input is not valid OpenWire. The rest of the stream cannot be
	// decoded.
	ErrMalformed = primitive.ErrMalformed
	// ErrType means that a frame has an unknown type or a type that is not a command.
	ErrType = errors.New("unexpected OpenWire type")
)

// Type is the number that identifies a structure on the wire.
type Type uint8

// Structure is an OpenWire data structure that has a type number.
type Structure interface {
	Type() Type
	visitFields(*codec)
}

// Command is a structure that can be sent as a frame.
type Command interface {
	Structure
	// Base returns the fields common to all commands. For a WireFormatInfo they are zero.
	Base() *BaseCommand
}

// Base implements [Command].
func (b *BaseCommand) Base() *BaseCommand { return b }

// Base implements [Command].
func (*WireFormatInfo) Base() *BaseCommand { return &BaseCommand{} }

// Throwable is a Java exception with its class name and message. The zero value encodes null. Stack
// traces are not supported, so [ServerWireFormat] disables them.
type Throwable struct{ Class, Message string }

// Decode decodes a frame without its size prefix. Byte slices in the command alias frame. Decode
// returns [ErrMalformed] or [ErrType] for invalid input.
func Decode(frame []byte) (Command, error) {
	if len(frame) == 0 {
		return nil, fmt.Errorf("%w: the frame is empty", ErrMalformed)
	}
	cmd, ok := newStructure(Type(frame[0])).(Command)
	if !ok {
		return nil, fmt.Errorf("%w: type %d is not a command", ErrType, frame[0])
	}
	c := codec{Cursor: primitive.Cursor{Buf: frame[1:]}}
	if _, isList := cmd.(*DataArrayResponse); isList {
		// A negative initial count raises the limit from elementsMax to math.MaxInt16 elements.
		c.elements = elementsMax - math.MaxInt16
	}
	cmd.visitFields(&c)
	if err := c.End(); err != nil {
		return nil, fmt.Errorf("cannot decode a command of type %d: %w", frame[0], err)
	}
	return cmd, nil
}

// Append appends the frame for cmd, including the size prefix. It does not modify cmd. Strings are
// truncated to 65535 bytes and arrays to 32767 elements.
func Append(dst []byte, cmd Command) []byte {
	dst, _ = AppendExcept(dst, cmd, nil)
	return dst
}

// AppendExcept is like [Append], but omits body from the first byte array of cmd that ends with it.
// The caller must insert body at the returned offset of the result. The offset is 0 if nothing was
// omitted.
func AppendExcept(dst []byte, cmd Command, body []byte) (_ []byte, offset int) {
	frameStart := len(dst)
	dst = append(dst, 0, 0, 0, 0, byte(cmd.Type())) // the size prefix is filled in below
	c := codec{Cursor: primitive.Cursor{Buf: dst}, writing: true, omit: body}
	cmd.visitFields(&c)
	size := len(c.Buf) - frameStart - sizeLength
	bodyOmitted := c.omittedAt > 0
	if bodyOmitted {
		size += len(body)
	}
	binary.BigEndian.PutUint32(c.Buf[frameStart:], uint32(size))
	return c.Buf, c.omittedAt
}

// A codec reads or writes the fields of a structure, so that one list of fields serves both
// directions. Each method takes the address of a field. When writing, Buf is the output.
type codec struct {
	primitive.Cursor
	writing   bool
	omit      []byte // see AppendExcept
	omittedAt int
	elements  int // array elements that count against elementsMax
}

// elementsMax is the maximum number of array elements in a command other than a DataArrayResponse. Such
// arrays list the brokers that a command has passed. An element of a few bytes can need 600 bytes of memory.
const elementsMax = 64

// visitMagic writes or verifies the magic string that starts a WireFormatInfo.
func (c *codec) visitMagic() {
	const magic = "ActiveMQ"
	if c.writing {
		c.Buf = append(c.Buf, magic...)
		return
	}
	b := c.Next(len(magic))
	if string(b) != magic {
		c.Fail("expected WireFormatInfo")
	}
}

// visitBool reads or writes a boolean as one byte, which must be 0 or 1.
func (c *codec) visitBool(v *bool) {
	if c.writing {
		var encoded byte
		if *v {
			encoded = 1
		}
		c.Buf = append(c.Buf, encoded)
		return
	}
	b := c.Next(1)
	if b == nil {
		return
	}
	if b[0] > 1 {
		c.Fail("invalid boolean value %d", b[0])
	}
	*v = b[0] == 1
}

func (c *codec) visitInt8(v *int8) {
	if c.writing {
		c.Buf = append(c.Buf, byte(*v))
		return
	}
	b := c.Next(1)
	if b != nil {
		*v = int8(b[0])
	}
}

func (c *codec) visitInt32(v *int32) {
	if c.writing {
		c.Buf = binary.BigEndian.AppendUint32(c.Buf, uint32(*v))
		return
	}
	b := c.Next(4)
	if b != nil {
		*v = int32(binary.BigEndian.Uint32(b))
	}
}

func (c *codec) visitInt64(v *int64) {
	if c.writing {
		c.Buf = binary.BigEndian.AppendUint64(c.Buf, uint64(*v))
		return
	}
	b := c.Next(8)
	if b != nil {
		*v = int64(binary.BigEndian.Uint64(b))
	}
}

// visitPresence reads or writes the byte that marks a value as non-null, and returns that flag.
func (c *codec) visitPresence(present bool) bool {
	c.visitBool(&present)
	return present
}

// visitString reads null as the empty string, and writes the empty string as null.
func (c *codec) visitString(v *string) {
	if !c.visitPresence(*v != "") {
		return
	}
	if c.writing {
		c.Buf = primitive.AppendString(c.Buf, *v)
		return
	}
	prefix := c.Next(2)
	if prefix == nil {
		return
	}
	length := int(binary.BigEndian.Uint16(prefix))
	*v = primitive.ParseText(c.Next(length))
}

// visitText reads or writes a nullable string. Unlike visitString, it distinguishes null from "".
func (c *codec) visitText(v **string) {
	if !c.visitPresence(*v != nil) {
		return
	}
	if c.writing {
		c.Buf = primitive.AppendString(c.Buf, **v)
		return
	}
	prefix := c.Next(2)
	if prefix == nil {
		return
	}
	length := int(binary.BigEndian.Uint16(prefix))
	s := primitive.ParseText(c.Next(length))
	*v = &s
}

// visitBytes reads or writes a nullable byte array. An array that is read aliases the input. When
// writing, it leaves out the suffix c.omit once; see [AppendExcept].
func (c *codec) visitBytes(v *[]byte) {
	if !c.visitPresence(*v != nil) {
		return
	}
	n := int32(len(*v))
	c.visitInt32(&n)
	switch {
	case len(c.omit) > 0 && bytes.HasSuffix(*v, c.omit):
		c.Buf = append(c.Buf, (*v)[:len(*v)-len(c.omit)]...)
		c.omit = nil
		c.omittedAt = len(c.Buf)
	case c.writing:
		c.Buf = append(c.Buf, *v...)
	case c.Err == nil:
		*v = c.Next(int(n))
	}
}

// visitKey reads or writes a non-null byte array. It is held as a string, so that the enclosing ID
// is comparable.
func (c *codec) visitKey(v *string) {
	b := []byte(*v)
	c.visitBytes(&b)
	*v = string(b)
}

func (c *codec) visitThrowable(v *Throwable) {
	if c.visitPresence(*v != Throwable{}) {
		c.visitString(&v.Class)
		c.visitString(&v.Message)
	}
}

// visitObject reads or writes a field that holds a structure of one fixed type. When writing, it
// encodes null if `present` is false.
func (c *codec) visitObject(v Structure, present bool) {
	kind := Type(0)
	if present {
		kind = v.Type()
	}
	c.visitVariant(v, &kind, v.Type(), v.Type())
}

// visitVariant reads or writes a field that holds a structure whose type is in the range
// [first, last].
func (c *codec) visitVariant(v Structure, kind *Type, first, last Type) {
	if c.visitVariantHeader(kind, first, last) {
		v.visitFields(c)
	}
}

// visitVariantHeader reads or writes the presence flag and type number of a structure. Type 0 means
// null. It reports whether the structure's fields follow.
func (c *codec) visitVariantHeader(t *Type, first, last Type) bool {
	if !c.visitPresence(*t != 0) {
		return false
	}
	if c.writing {
		c.Buf = append(c.Buf, byte(*t))
		return true
	}
	b := c.Next(1)
	if b == nil {
		return false
	}
	*t = Type(b[0])
	if *t < first || *t > last {
		c.Fail("a field has type %d, expected type %d", *t, first)
		return false
	}
	return true
}

// visitAny reads or writes a nullable structure of any type. It limits the nesting depth.
func (c *codec) visitAny(v *Structure) {
	t := Type(0)
	if c.writing && *v != nil {
		t = (*v).Type()
	}
	const firstType, lastType = 1, math.MaxUint8
	if !c.visitVariantHeader(&t, firstType, lastType) {
		return
	}
	if !c.writing {
		*v = newStructure(t)
		if *v == nil {
			c.Fail("a field has the unexpected type %d", t)
			return
		}
	}
	if c.Enter() {
		(*v).visitFields(c)
		c.Leave()
	}
}

// visitMessage reads or writes a nullable message. It fails on a structure of another type.
func (c *codec) visitMessage(v **Message) {
	var s Structure
	if *v != nil {
		s = *v
	}
	c.visitAny(&s)
	if m, ok := s.(*Message); ok {
		*v = m
	} else if s != nil {
		c.Fail("a field has type %d, expected a message", s.Type())
	}
}

// visitArray reads or writes an array of structures. It writes at most math.MaxInt16 elements.
func (c *codec) visitArray(v *[]Structure) {
	if !c.visitPresence(*v != nil) {
		return
	}
	if !c.writing {
		c.readArray(v)
		return
	}
	elements := (*v)[:min(len(*v), math.MaxInt16)]
	c.Buf = binary.BigEndian.AppendUint16(c.Buf, uint16(len(elements)))
	for i := range elements {
		c.visitAny(&elements[i])
	}
}

// readArray reads a 16-bit count and that number of structures. It appends one element at a time, so a
// false count cannot cause a large allocation.
func (c *codec) readArray(v *[]Structure) {
	b := c.Next(2)
	if b == nil {
		return
	}
	n := int(int16(binary.BigEndian.Uint16(b)))
	if n < 0 || n > len(c.Buf) {
		c.Fail("an array of %d elements does not fit in the remaining %d bytes", n, len(c.Buf))
		return
	}
	c.elements += n
	if c.elements > elementsMax {
		c.Fail("the arrays of the command have too many elements")
		return
	}

	*v = []Structure{}
	for i := 0; i < n && c.Err == nil; i++ {
		var s Structure
		c.visitAny(&s)
		*v = append(*v, s)
	}
}
