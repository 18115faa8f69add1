package wire

import (
	"encoding/binary"
	"fmt"
	"strings"
	"time"
	"unicode"

	"baton/store/record"
)

// Sizes of a handshake nonce and a handshake MAC, in bytes.
const (
	NonceSize = 32
	MACSize   = 32
)

// Hello is the follower's first frame in a session.
type Hello struct {
	ClusterID, Node, Incarnation string
	Leader                       string // node ID of the expected leader
	Nonce                        [NonceSize]byte
}

// Challenge is the leader's reply to a Hello. It carries the leader's IDs and nonce.
type Challenge struct {
	ClusterID, Node string
	Nonce           [NonceSize]byte
}

// Proof authenticates the follower with a MAC keyed by the cluster token.
type Proof struct{ MAC [MACSize]byte }

// Welcome authenticates the leader with a MAC keyed by the cluster token.
type Welcome struct{ MAC [MACSize]byte }

// Code is the reason for a refusal.
type Code uint16

// The refusal codes. A number is never reused.
const (
	CodeNotLeader Code = 1  // the node is not the leader; Epoch is its highest sealed epoch
	CodeFenced    Code = 2  // the sender has sealed a higher epoch, given in Refuse.Epoch
	CodeCluster   Code = 3  // the cluster IDs differ
	CodeToken     Code = 4  // the cluster tokens differ
	CodeVersion   Code = 5  // the protocol versions differ
	CodeNotMember Code = 6  // the node is not a cluster member
	CodeWrongNode Code = 7  // the address belongs to another node
	CodeSnapshot  Code = 8  // the leader no longer retains the records that the follower needs
	CodeDiverged  Code = 9  // the follower's log is inconsistent with the leader's history
	CodeProtocol  Code = 10 // the peer violated the protocol
	CodeReceive   Code = 11 // the follower cannot store the snapshot
)

var codeNames = [...]string{"", "not leader", "fenced", "other cluster", "wrong token", "protocol version",
	"stranger", "wrong node", "snapshot needed", "diverged", "protocol error", "cannot take in the snapshot"}

func (c Code) String() string {
	if int(c) < len(codeNames) && c != 0 {
		return codeNames[c]
	}
	return fmt.Sprintf("code-%d", uint16(c))
}

// Refuse ends a connection. Text is a human-readable explanation.
type Refuse struct {
	Code  Code
	Epoch record.Epoch
	Text  string
}

// Attach describes the follower's log to the leader.
type Attach struct {
	Start, End record.Position
	Boundaries []record.EpochBoundary
	// ForceSnapshot requests a snapshot because the follower's log is corrupt.
	ForceSnapshot bool
	Capacity      int64 // see Ack
	DiskFull      bool  // see Ack
}

// Position answers an Attach with the position from which replication continues.
type Position struct {
	Truncate  bool // truncate the log to At; if false, the log already ends there
	AckWrites bool // acknowledge each write immediately, not only each flush
	At        record.Position
	LeaderEnd record.Position
	Commit    record.Position
}

// Append carries whole batches that continue the log.
type Append struct {
	Commit  record.Position
	Batches []byte
}

// Ack reports the follower's written, flushed and applied positions.
type Ack struct {
	Received, Flushed, Applied record.Position
	Partial                    uint64 // bytes that have arrived of an incomplete frame
	Capacity                   int64  // size in bytes that the follower's log can reach; 0 if unknown
	Backlogged                 bool   // since its last Ack, the follower has delayed an append to apply earlier records
	DiskFull                   bool   // the follower lacks the space for the leader's records or snapshot
}

// Heartbeat shows that the leader is alive, and carries its commit position and log end.
type Heartbeat struct {
	Commit, LeaderEnd record.Position
	Time              int64    // opaque value that the follower echoes in HeartbeatAck
	Followers         []string // IDs of the connected followers, including the receiver
	CannotServe       string   // why the leader cannot serve, or ""; cut to MaxString bytes
	Service           Service
}

// Service describes the newest period in which the leader could serve clients. Followers record it for the
// history of outages. It has no effect on replication or elections.
type Service struct {
	Number uint64        // counts the periods of the epoch from 1; 0 if there is none
	Length time.Duration // from the start of the period to its last moment of service
	Idle   time.Duration // from that moment to the heartbeat
	Cause  string        // why the period ends, or ""
}

// HeartbeatAck answers a Heartbeat.
type HeartbeatAck struct{ Time int64 }

// Probe ends a connection that only checks whether the receiver is reachable.
type Probe struct{}

// The Type methods implement [Body].
func (Hello) Type() Type        { return TypeHello }
func (Challenge) Type() Type    { return TypeChallenge }
func (Proof) Type() Type        { return TypeProof }
func (Welcome) Type() Type      { return TypeWelcome }
func (Refuse) Type() Type       { return TypeRefuse }
func (Attach) Type() Type       { return TypeAttach }
func (Position) Type() Type     { return TypePosition }
func (Append) Type() Type       { return TypeAppend }
func (Ack) Type() Type          { return TypeAck }
func (Heartbeat) Type() Type    { return TypeHeartbeat }
func (HeartbeatAck) Type() Type { return TypeHeartbeatAck }
func (Probe) Type() Type        { return TypeProbe }

func (h Hello) appendTo(b []byte) []byte {
	b = appendStrings(b, h.ClusterID, h.Node, h.Incarnation, h.Leader)
	return append(b, h.Nonce[:]...)
}

func (c Challenge) appendTo(b []byte) []byte {
	return append(appendStrings(b, c.ClusterID, c.Node), c.Nonce[:]...)
}

func (p Proof) appendTo(b []byte) []byte   { return append(b, p.MAC[:]...) }
func (w Welcome) appendTo(b []byte) []byte { return append(b, w.MAC[:]...) }

func (r Refuse) appendTo(b []byte) []byte {
	b = binary.LittleEndian.AppendUint16(b, uint16(r.Code))
	b = appendU64(b, uint64(r.Epoch))
	return appendStrings(b, r.Text)
}

func (a Attach) appendTo(b []byte) []byte {
	b = appendU64(b, uint64(a.Start), uint64(a.End))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(a.Boundaries)))
	for _, e := range a.Boundaries {
		b = appendU64(b, uint64(e.Epoch), uint64(e.Start))
	}
	b = appendU64(b, uint64(a.Capacity))
	return append(b, flagIf(a.ForceSnapshot, flagForceSnapshot)|flagIf(a.DiskFull, flagDiskFull))
}

func flagIf(isSet bool, flag byte) byte {
	if isSet {
		return flag
	}
	return noFlags
}

const (
	noFlags           = 0
	flagForceSnapshot = 1 // bit in the flags of an Attach
	flagAckWrites     = 1 // bit in the flags of a Position
	flagBacklogged    = 1 // bit in the flags of an Ack
	flagDiskFull      = 2 // bit in the flags of an Attach and of an Ack
)

// The verdicts in a Position frame.
const (
	verdictContinue = 1
	verdictTruncate = 2
)

func (p Position) appendTo(b []byte) []byte {
	verdict := byte(verdictContinue)
	var flags byte
	if p.Truncate {
		verdict = verdictTruncate
	}
	if p.AckWrites {
		flags = flagAckWrites
	}
	return appendU64(append(b, verdict, flags), uint64(p.At), uint64(p.LeaderEnd), uint64(p.Commit))
}

func (a Append) appendTo(b []byte) []byte {
	return append(appendU64(b, uint64(a.Commit)), a.Batches...)
}

func (a Ack) appendTo(b []byte) []byte {
	b = appendU64(b, uint64(a.Received), uint64(a.Flushed), uint64(a.Applied), a.Partial, uint64(a.Capacity))
	return append(b, flagIf(a.Backlogged, flagBacklogged)|flagIf(a.DiskFull, flagDiskFull))
}

func (h Heartbeat) appendTo(b []byte) []byte {
	b = appendU64(b, uint64(h.Commit), uint64(h.LeaderEnd), uint64(h.Time))
	b = binary.LittleEndian.AppendUint16(b, uint16(len(h.Followers)))
	b = appendStrings(b, h.Followers...)
	b = appendStrings(b, h.CannotServe)
	b = appendU64(b, h.Service.Number, uint64(h.Service.Length), uint64(h.Service.Idle))
	return appendStrings(b, h.Service.Cause)
}

func (h HeartbeatAck) appendTo(b []byte) []byte { return appendU64(b, uint64(h.Time)) }

func (Probe) appendTo(b []byte) []byte { return b }

// Parse decodes the body of any frame. Errors are ErrBody and ErrTooLarge. The
// batches of an Append alias the frame.
func (f Frame) Parse() (Body, error) {
	d := decoder{b: f.Body}
	var body Body
	switch f.Type {
	case TypeHello:
		h := Hello{ClusterID: d.readString(), Node: d.readString(), Incarnation: d.readString(), Leader: d.readString()}
		copy(h.Nonce[:], d.readBytes(NonceSize))
		body = h
	case TypeChallenge:
		c := Challenge{ClusterID: d.readString(), Node: d.readString()}
		copy(c.Nonce[:], d.readBytes(NonceSize))
		body = c
	case TypeProof:
		body = Proof{MAC: d.readMAC()}
	case TypeWelcome:
		body = Welcome{MAC: d.readMAC()}
	case TypeRefuse:
		body = Refuse{
			Code:  Code(d.readUint(2)),
			Epoch: record.Epoch(d.readUint(8)),
			Text:  replaceUnprintable(d.readString()),
		}
	case TypeAttach:
		body = d.readAttach()
	case TypePosition:
		body = d.readPositionBody()
	case TypeAppend:
		a := Append{Commit: d.readPosition()}
		a.Batches = d.b
		d.b = nil
		body = a
	case TypeAck:
		body = d.readAck()
	case TypeHeartbeat:
		body = d.readHeartbeat()
	case TypeHeartbeatAck:
		body = HeartbeatAck{Time: int64(d.readUint(8))}
	case TypeSnapshot:
		body = d.readSnapshot()
	case TypeWant:
		body = Want{Part: Part(d.readUint(1)), At: d.readPosition()}
	case TypeChunk:
		body = d.readChunk()
	case TypeProbe:
		body = Probe{}
	default:
		return nil, fmt.Errorf("%w: unknown frame %s", ErrBody, f.Type)
	}
	if d.err == nil && len(d.b) != 0 {
		d.err = fmt.Errorf("%w: %d trailing bytes", ErrBody, len(d.b))
	}
	if d.err != nil {
		return nil, fmt.Errorf("decode %s frame: %w", f.Type, d.err)
	}
	return body, nil
}

func appendU64(b []byte, values ...uint64) []byte {
	for _, v := range values {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return b
}

// appendStrings appends length-prefixed strings, truncated to MaxString bytes. Truncation affects
// only refusal texts, because IDs have a lower limit.
func appendStrings(b []byte, values ...string) []byte {
	for _, s := range values {
		s = s[:min(len(s), MaxString)]
		b = binary.LittleEndian.AppendUint16(b, uint16(len(s)))
		b = append(b, s...)
	}
	return b
}

// replaceUnprintable replaces unprintable characters, so that a peer cannot inject terminal escape
// sequences.
func replaceUnprintable(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '.'
	}, s)
}

// decoder reads the fields of a frame body. After the first error it returns zero values.
type decoder struct {
	b   []byte
	err error
}

// readBytes consumes n bytes and returns them without copying. It sets d.err and returns nil if fewer
// remain.
func (d *decoder) readBytes(n int) []byte {
	if d.err != nil {
		return nil
	}
	if n > len(d.b) {
		d.err = fmt.Errorf("%w: got %d bytes, expected %d", ErrBody, len(d.b), n)
		return nil
	}
	b := d.b[:n]
	d.b = d.b[n:]
	return b
}

// readUint reads a little-endian unsigned integer of size bytes.
func (d *decoder) readUint(size int) uint64 {
	var v uint64
	for i, c := range d.readBytes(size) {
		v |= uint64(c) << (8 * i)
	}
	return v
}

// readPosition reads a position. It rejects values above 2^62, so that later additions cannot
// overflow.
func (d *decoder) readPosition() record.Position {
	v := d.readUint(8)
	if v > 1<<62 && d.err == nil {
		d.err = fmt.Errorf("%w: position %d", ErrTooLarge, v)
	}
	return record.Position(v)
}

// readString reads a string with a 16-bit length prefix.
func (d *decoder) readString() string {
	n := int(d.readUint(2))
	if n > MaxString && d.err == nil {
		d.err = fmt.Errorf("%w: string of %d bytes (limit: %d)", ErrTooLarge, n, MaxString)
	}
	return string(d.readBytes(n))
}

func (d *decoder) readMAC() (m [MACSize]byte) {
	copy(m[:], d.readBytes(MACSize))
	return m
}

// readAttach decodes an Attach. It checks the number of epoch boundaries against the body size before it
// allocates them.
func (d *decoder) readAttach() Attach {
	a := Attach{Start: d.readPosition(), End: d.readPosition()}
	n := int(d.readUint(4))
	if n > MaxEpochs && d.err == nil {
		d.err = fmt.Errorf("%w: %d epochs (limit: %d)", ErrTooLarge, n, MaxEpochs)
	}
	const boundarySize, capacitySize, flagsSize = 16, 8, 1
	if n*boundarySize+capacitySize+flagsSize != len(d.b) && d.err == nil {
		d.err = fmt.Errorf("%w: %d epochs in %d bytes", ErrBody, n, len(d.b))
	}
	if d.err != nil {
		return a
	}
	for range n {
		a.Boundaries = append(a.Boundaries, record.EpochBoundary{
			Epoch: record.Epoch(d.readUint(8)),
			Start: d.readPosition(),
		})
	}
	a.Capacity = int64(d.readUint(8))
	flags := d.readUint(1)
	if flags&^(flagForceSnapshot|flagDiskFull) != 0 && d.err == nil {
		d.err = fmt.Errorf("%w: unknown attach flags %#x", ErrBody, flags)
	}
	a.ForceSnapshot = flags&flagForceSnapshot != 0
	a.DiskFull = flags&flagDiskFull != 0
	return a
}

func (d *decoder) readAck() Ack {
	a := Ack{Received: d.readPosition(), Flushed: d.readPosition(), Applied: d.readPosition()}
	a.Partial = d.readUint(8)
	a.Capacity = int64(d.readUint(8))
	flags := d.readUint(1)
	if flags&^(flagBacklogged|flagDiskFull) != 0 && d.err == nil {
		d.err = fmt.Errorf("%w: unknown ack flags %#x", ErrBody, flags)
	}
	a.Backlogged = flags&flagBacklogged != 0
	a.DiskFull = flags&flagDiskFull != 0
	return a
}

func (d *decoder) readHeartbeat() Heartbeat {
	h := Heartbeat{Commit: d.readPosition(), LeaderEnd: d.readPosition(), Time: int64(d.readUint(8))}
	for range d.readUint(2) {
		if d.err != nil {
			break
		}
		h.Followers = append(h.Followers, d.readString())
	}
	h.CannotServe = replaceUnprintable(d.readString())
	h.Service = Service{
		Number: d.readUint(8),
		Length: time.Duration(d.readUint(8)),
		Idle:   time.Duration(d.readUint(8)),
		Cause:  replaceUnprintable(d.readString()),
	}
	return h
}

func (d *decoder) readPositionBody() Position {
	verdict := d.readUint(1)
	flags := d.readUint(1)
	knownVerdict := verdict == verdictContinue || verdict == verdictTruncate
	knownFlags := flags&^flagAckWrites == 0
	if d.err == nil && (!knownVerdict || !knownFlags) {
		d.err = fmt.Errorf("%w: unknown verdict %d or flags %#x", ErrBody, verdict, flags)
	}
	return Position{
		Truncate:  verdict == verdictTruncate,
		AckWrites: flags&flagAckWrites != 0,
		At:        d.readPosition(),
		LeaderEnd: d.readPosition(),
		Commit:    d.readPosition(),
	}
}
