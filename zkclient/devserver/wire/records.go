package wire

// PasswordLen is the length of a session's password, in bytes.
const PasswordLen = 16

// ACL is one access control entry. It grants the permission bits to an identity.
type ACL struct {
	Perms  int32
	Scheme string
	ID     string
}

// Stat holds the metadata of a znode. Times are Unix milliseconds.
type Stat struct {
	Czxid, Mzxid, Ctime, Mtime  int64
	Version, Cversion, Aversion int32
	EphemeralOwner              int64
	DataLength, NumChildren     int32
	Pzxid                       int64
}

// ConnectRequest is the first packet of a connection. A SessionID of 0 requests a new session. Any
// other value resumes that session.
type ConnectRequest struct {
	ProtocolVersion int32
	LastZxidSeen    int64
	TimeoutMillis   int32
	SessionID       int64
	Password        []byte
	// ReadOnly is the optional last byte. HasReadOnly is false for clients that omit it. Such
	// clients do not expect it in the response either.
	ReadOnly, HasReadOnly bool
}

// DecodeConnectRequest reads the first packet of a connection.
func DecodeConnectRequest(packet []byte) (ConnectRequest, error) {
	d := NewDecoder(packet)
	r := ConnectRequest{
		ProtocolVersion: d.Int32(),
		LastZxidSeen:    d.Int64(),
		TimeoutMillis:   d.Int32(),
		SessionID:       d.Int64(),
		Password:        d.Buffer(),
	}
	if d.Err() == nil && d.Len() > 0 {
		r.HasReadOnly = true
		r.ReadOnly = d.Bool()
	}
	return r, d.Err()
}

// ConnectResponse is the reply to a [ConnectRequest]. A timeout and session ID of 0 mean that the
// requested session has expired.
type ConnectResponse struct {
	TimeoutMillis int32
	SessionID     int64
	Password      []byte
	HasReadOnly   bool
}

// Encode returns the packet of a connect response.
func (r ConnectResponse) Encode() []byte {
	var e Encoder
	e.Int32(0) // protocol version
	e.Int32(r.TimeoutMillis)
	e.Int64(r.SessionID)
	e.Buffer(r.Password)
	if r.HasReadOnly {
		e.Bool(false) // the server is not read-only
	}
	return e.Bytes()
}

// Change is a create, delete, setData, setACL or check request for one znode. It can stand alone or
// be part of a multi request. Fields that the operation does not use are zero.
type Change struct {
	Op      Op
	Path    string
	Data    []byte
	ACL     []ACL
	Mode    int32
	Version int32
}

// DecodeChange decodes the record of a write operation. ok is false for any other operation. d.Err
// reports a malformed record.
func DecodeChange(op Op, d *Decoder) (c Change, ok bool) {
	c = Change{Op: op}
	switch op {
	case OpCreate, OpCreate2:
		c.Path = d.String()
		c.Data = d.Buffer()
		c.ACL = d.ACLs()
		c.Mode = d.Int32()
	case OpDelete, OpCheck:
		c.Path = d.String()
		c.Version = d.Int32()
	case OpSetData:
		c.Path = d.String()
		c.Data = d.Buffer()
		c.Version = d.Int32()
	case OpSetACL:
		c.Path = d.String()
		c.ACL = d.ACLs()
		c.Version = d.Int32()
	default:
		return c, false
	}
	return c, true
}

// MultiHeader precedes each operation in a multi request and each result in its reply. A header
// with Done set ends the list.
type MultiHeader struct {
	Op   Op
	Done bool
	Err  Code
}

// MultiHeader reads the header of one operation in a multi request.
func (d *Decoder) MultiHeader() MultiHeader {
	return MultiHeader{Op: Op(d.Int32()), Done: d.Bool(), Err: Code(d.Int32())}
}

// MultiHeader appends the header of one result in a multi reply.
func (e *Encoder) MultiHeader(h MultiHeader) {
	e.Int32(int32(h.Op))
	e.Bool(h.Done)
	e.Int32(int32(h.Err))
}

// EndMulti is the header that ends a multi request or reply.
var EndMulti = MultiHeader{Op: OpError, Done: true, Err: -1}

// Notification encodes a watch event packet.
func Notification(event EventType, path string) []byte {
	var e Encoder
	e.Int32(XidNotification)
	e.Int64(-1) // an event has no zxid
	e.Int32(0)  // error code
	e.Int32(int32(event))
	e.Int32(StateSyncConnected)
	e.String(path)
	return e.Bytes()
}

// Reply encodes the reply to a request. As the protocol requires, it omits body if code is an
// error.
func Reply(xid int32, zxid int64, code Code, body []byte) []byte {
	var e Encoder
	e.Int32(xid)
	e.Int64(zxid)
	e.Int32(int32(code))
	if code == OK {
		e.Raw(body)
	}
	return e.Bytes()
}
