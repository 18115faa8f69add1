package openwire

import (
	"encoding/binary"
	"fmt"
	"io"

	"baton/node/broker/jms/primitive"
)

const (
	bufferMin = 4 << 10  // first read buffer; idle connections keep it
	bufferMax = 64 << 10 // grown to while reads fill the buffer; a larger one is not kept

	sizeLength   = 4                  // of the size before each frame
	headerLength = sizeLength + 1 + 5 // with the type and what all commands begin with
)

// Limits of frames before their sender is known, in bytes.
const (
	NegotiationMax = 4 << 10  // the first frame, a WireFormatInfo
	LoginMax       = 64 << 10 // those until there is a ConnectionInfo
)

// Room is memory that large frames share, whose decoders ask for it before they read
// them. A frame of up to 64 KiB needs none.
type Room interface {
	// Reserve sets n bytes aside, beside held ones that the same frame has. It may block if
	// held is 0. The decoder returns its errors, and is spent.
	Reserve(n, held int) error
	// Give takes n bytes back.
	Give(n int)
}

// TooLargeError is about a frame above the limit, of which only the beginning was kept.
// The decoder goes on behind it.
type TooLargeError struct {
	Type             Type
	CommandID        int32
	ResponseRequired bool
	Size, Limit      int // bytes
	// Of a message, if the limit is above LoginMax.
	Producer    ProducerID
	Transaction TransactionID
}

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("a command of %d bytes, at most %d are allowed", e.Size, e.Limit)
}

// Decoder reads commands from a stream. It is not safe for concurrent use. It calls Read
// of the stream only when it has no whole frame left in its buffer.
type Decoder struct {
	r     io.Reader
	limit int
	room  Room // nil: any

	buf        []byte // unread bytes are buf[begin:end]
	begin, end int
	full       bool // the last read filled the buffer
	skip       int  // bytes to come that belong to a frame above the limit
	taken      int  // bytes of room for the last frame
}

// NewDecoder returns a decoder over r, whose frames have at most NegotiationMax bytes.
func NewDecoder(r io.Reader) *Decoder {
	return &Decoder{r: r, limit: NegotiationMax, buf: make([]byte, bufferMin)}
}

// Limit sets how many bytes the frames that follow may have.
func (d *Decoder) Limit(n int) { d.limit = n }

// Share makes the decoder ask for room before it reads large frames. The owner must call
// Release when it is done with the decoder.
func (d *Decoder) Share(r Room) { d.room = r }

// Release gives the last command's bytes up, and their room back.
func (d *Decoder) Release() {
	if len(d.buf) > bufferMax {
		rest := d.buf[d.begin:d.end]
		d.buf = make([]byte, max(bufferMin, len(rest)))
		d.begin, d.end = 0, copy(d.buf, rest)
	}
	if d.taken > 0 {
		d.room.Give(d.taken)
		d.taken = 0
	}
}

// Next returns the next command; null commands, which mean nothing, are passed over.
// Blocks of bytes in it are valid until the next call, strings stay valid. Errors: io.EOF
// between frames, io.ErrUnexpectedEOF within one, those of Decode, of the stream and of
// Room, after which the decoder is spent; and a *TooLargeError, after which it is not.
func (d *Decoder) Next() (Command, error) {
	for {
		d.Release()
		if err := d.pass(); err != nil {
			return nil, err
		}
		if err := d.fill(sizeLength); err != nil {
			if err == io.EOF && d.end > d.begin {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
		frame, err := d.frame(int(int32(binary.BigEndian.Uint32(d.buf[d.begin:]))))
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return nil, err
		}
		if len(frame) != 1 || frame[0] != 0 {
			return Decode(frame)
		}
	}
}

// frame returns the n bytes behind the size that comes next.
func (d *Decoder) frame(n int) ([]byte, error) {
	if n <= 0 {
		return nil, fmt.Errorf("%w: a frame of %d bytes", ErrMalformed, n)
	}
	if n > d.limit {
		return nil, d.tooLarge(n)
	}
	if d.room != nil && n > bufferMax {
		if err := d.room.Reserve(n, 0); err != nil {
			return nil, err
		}
		d.taken = n
	}
	if err := d.fill(sizeLength + n); err != nil {
		return nil, err
	}
	b := d.buf[d.begin+sizeLength:][:n:n]
	d.begin += sizeLength + n
	return b, nil
}

func (d *Decoder) tooLarge(n int) error {
	if n < headerLength-sizeLength {
		return fmt.Errorf("%w: a frame of %d bytes", ErrMalformed, n)
	}
	if err := d.fill(headerLength); err != nil {
		return err
	}
	b := d.buf[d.begin+sizeLength:]
	e := &TooLargeError{Type: Type(b[0]), CommandID: int32(binary.BigEndian.Uint32(b[1:])), ResponseRequired: b[5] != 0, Size: n, Limit: d.limit}
	if m, is := newStructure(e.Type).(*Message); is && d.limit > LoginMax {
		if err := d.fill(LoginMax); err != nil {
			return err
		}
		m.fields(&codec{Cursor: primitive.Cursor{Buf: d.buf[d.begin:][sizeLength+1 : LoginMax]}}) // as far as they are there
		if m.MessageID == (MessageID{}) {                                                         // which follows the transaction
			return fmt.Errorf("%w: a message of %d bytes without an id at its beginning", ErrMalformed, n)
		}
		e.Producer, e.Transaction = m.ProducerID, m.TransactionID
	}
	d.begin += headerLength
	d.skip = n - (headerLength - sizeLength)
	return e
}

// pass reads over what is left of a frame above the limit.
func (d *Decoder) pass() error {
	for d.skip > 0 {
		n := min(d.skip, d.end-d.begin)
		d.begin += n
		if d.skip -= n; d.skip > 0 {
			if err := d.fill(1); err == io.EOF {
				return io.ErrUnexpectedEOF
			} else if err != nil {
				return err
			}
		}
	}
	return nil
}

// fill reads until there are n bytes in the buffer. It grows as bytes arrive, never to
// much more than twice as many; behind a large frame nothing is read with it.
func (d *Decoder) fill(n int) error {
	for empty := 0; d.end-d.begin < n; {
		if d.begin > 0 {
			d.end = copy(d.buf, d.buf[d.begin:d.end])
			d.begin = 0
		}
		if d.end == len(d.buf) || d.full && len(d.buf) < bufferMax {
			bigger := make([]byte, min(2*len(d.buf), max(n, bufferMax)))
			copy(bigger, d.buf[:d.end])
			d.buf = bigger
		}
		got, err := d.r.Read(d.buf[d.end:min(len(d.buf), max(n, bufferMax))])
		d.end += got
		d.full = d.end == len(d.buf)
		if got > 0 {
			empty = 0
			continue
		}
		if err != nil {
			return err
		}
		if empty++; empty == 100 {
			return io.ErrNoProgress
		}
	}
	return nil
}
