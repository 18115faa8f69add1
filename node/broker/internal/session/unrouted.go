package session

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/internal/dispatch"
	"baton/node/broker/internal/fanout"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/spool"
	"baton/store/record"
	"baton/store/record/reuse"
)

// unroutedSends holds the sends that a transaction routes at its commit, in order. They are encoded, so that they can
// move to the spool completely. Each is a uint32 with the length of these little-endian fields:
//
//	uint32  index in senders
//	int64   time of the send in Unix milliseconds
//	uint32  number of destinations; for each, its kind, its pattern flag, the uint32 length of its name, and the name
//	        the body of an enqueue record
type unroutedSends struct {
	spooled  spool.Stream // precedes resident
	resident []byte
	senders  []*dispatch.Peer // several sessions can join an XA transaction
	size     int64            // bytes of all sends, but at least CopyBytes for each
}

var errMalformedSend = errors.New("a send is malformed")

func (u *unroutedSends) isEmpty() bool { return u.size == 0 }

// add appends a copy of a send, and returns its encoded size in bytes.
func (u *unroutedSends) add(send *fanout.Unrouted) int {
	sender := slices.Index(u.senders, send.From)
	if sender < 0 {
		sender = len(u.senders)
		u.senders = append(u.senders, send.From)
	}
	const destinationBytes = 256 // an estimate
	u.grow(message.RecordSize(&send.Message) + destinationBytes)

	start := len(u.resident)
	b := binary.LittleEndian.AppendUint32(u.resident, 0) // the length
	b = binary.LittleEndian.AppendUint32(b, uint32(sender))
	b = binary.LittleEndian.AppendUint64(b, uint64(send.Sent.UnixMilli()))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(send.To)))
	for _, d := range send.To {
		pattern := byte(0)
		if d.Pattern {
			pattern = 1
		}
		b = append(b, byte(d.Kind), pattern)
		b = binary.LittleEndian.AppendUint32(b, uint32(len(d.Name)))
		b = append(b, d.Name...)
	}
	b = record.Enqueue{Message: send.Message}.AppendTo(b)
	n := len(b) - start
	binary.LittleEndian.PutUint32(b[start:], uint32(n-4))
	u.resident = b
	u.size += int64(max(n, CopyBytes))
	return n
}

// grow provides capacity for n more bytes. It takes a small buffer from the pool.
func (u *unroutedSends) grow(n int) {
	old := u.resident
	needed := len(old) + n
	if needed > cap(old) {
		u.resident = append(reuse.Get(needed+len(old)), old...)
		reuse.Put(old)
	}
}

// moveToSpool moves the resident sends to the spool. After an error, they are still in memory.
func (u *unroutedSends) moveToSpool() error {
	_, err := u.spooled.Write(u.resident)
	if err == nil {
		u.freeResident()
	}
	return err
}

func (u *unroutedSends) freeResident() {
	if u.resident != nil {
		reuse.Put(u.resident)
		u.resident = nil
	}
}

// free discards all sends.
func (u *unroutedSends) free() {
	u.freeResident()
	u.spooled.Free()
	u.senders = nil
	u.size = 0
}

// An encodedSend is a send whose Message is valid only after decodeMessage.
type encodedSend struct {
	fanout.Unrouted
	enqueue []byte // the body of an enqueue record
}

// decodeMessage sets s.Message, whose body aliases s.enqueue.
func (s *encodedSend) decodeMessage() error {
	enqueue, err := record.ParseEnqueue(s.enqueue)
	if err != nil {
		return spoolReadError(err)
	}
	s.Message = enqueue.Message
	return nil
}

// each calls f for each send, until f fails. f must not retain the send or its body. The checksum of the spool is
// verified at its end, so the caller must discard its results after an error.
func (u *unroutedSends) each(f func(*encodedSend) error) error {
	var send encodedSend
	visit := func(encoded []byte) error {
		err := u.decode(encoded, &send)
		if err != nil {
			return spoolReadError(err)
		}
		return f(&send)
	}
	err := u.eachSpooled(visit)
	for rest := u.resident; len(rest) > 0 && err == nil; {
		end := 4 + binary.LittleEndian.Uint32(rest)
		err = visit(rest[4:end])
		rest = rest[end:]
	}
	return err
}

// eachSpooled calls f with the fields of each send in the spool, until f fails.
func (u *unroutedSends) eachSpooled(f func(encoded []byte) error) error {
	left := u.spooled.Len()
	if left == 0 {
		return nil
	}
	const readBytes = 64 << 10
	r := bufio.NewReaderSize(u.spooled.NewReader(), int(min(left, readBytes)))
	var length [4]byte
	var encoded []byte
	for left > 0 {
		_, err := io.ReadFull(r, length[:])
		if err != nil {
			return spoolReadError(err)
		}
		n := int(binary.LittleEndian.Uint32(length[:]))
		left -= int64(len(length) + n)
		if left < 0 {
			return spoolReadError(errMalformedSend)
		}
		encoded = slices.Grow(encoded[:0], n)[:n]
		_, err = io.ReadFull(r, encoded)
		if err != nil {
			return spoolReadError(err)
		}
		err = f(encoded)
		if err != nil {
			return err
		}
	}
	return nil
}

// decode sets send to the encoded fields. send.enqueue aliases b.
func (u *unroutedSends) decode(b []byte, send *encodedSend) error {
	const fixedBytes = 16
	if len(b) < fixedBytes || int(binary.LittleEndian.Uint32(b)) >= len(u.senders) {
		return errMalformedSend
	}
	send.From = u.senders[binary.LittleEndian.Uint32(b)]
	send.Sent = time.UnixMilli(int64(binary.LittleEndian.Uint64(b[4:])))
	count := binary.LittleEndian.Uint32(b[12:])
	b = b[fixedBytes:]

	previous := send.To
	send.To = send.To[:0]
	for i := range int(count) {
		const nameOffset = 6
		if len(b) < nameOffset {
			return errMalformedSend
		}
		kind := destination.Kind(b[0])
		end := nameOffset + int(binary.LittleEndian.Uint32(b[2:]))
		if end > len(b) || kind > destination.RemoteTempTopic {
			return errMalformedSend
		}
		d := destination.Destination{Kind: kind, Pattern: b[1] != 0}
		if name := b[nameOffset:end]; i < len(previous) && previous[i].Name == string(name) {
			d.Name = previous[i].Name // avoids an allocation
		} else {
			d.Name = string(name)
		}
		send.To = append(send.To, d)
		b = b[end:]
	}
	send.enqueue = b
	return nil
}
