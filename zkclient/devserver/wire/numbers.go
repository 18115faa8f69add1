package wire

// Op is the number of an operation in the ZooKeeper protocol.
type Op int32

// Supported operations.
const (
	OpCreate       Op = 1
	OpDelete       Op = 2
	OpExists       Op = 3
	OpGetData      Op = 4
	OpSetData      Op = 5
	OpGetACL       Op = 6
	OpSetACL       Op = 7
	OpGetChildren  Op = 8
	OpSync         Op = 9
	OpPing         Op = 11
	OpGetChildren2 Op = 12
	OpCheck        Op = 13
	OpMulti        Op = 14
	OpCreate2      Op = 15
	OpAuth         Op = 100
	OpSetWatches   Op = 101
	OpCloseSession Op = -11
	OpError        Op = -1
)

// Code is the error code of a reply. Zero means success.
type Code int32

// Error codes that the server returns.
const (
	OK                      Code = 0
	RuntimeInconsistency    Code = -2
	MarshallingError        Code = -5
	Unimplemented           Code = -6
	BadArguments            Code = -8
	NoNode                  Code = -101
	NoAuth                  Code = -102
	BadVersion              Code = -103
	NoChildrenForEphemerals Code = -108
	NodeExists              Code = -110
	NotEmpty                Code = -111
	InvalidACL              Code = -114
	AuthFailed              Code = -115
)

// Reserved xid values for notifications, pings and authentication.
const (
	XidNotification int32 = -1
	XidPing         int32 = -2
	XidAuth         int32 = -4
)

// EventType is the kind of change that fired a watch.
type EventType int32

const (
	EventNodeCreated         EventType = 1
	EventNodeDeleted         EventType = 2
	EventNodeDataChanged     EventType = 3
	EventNodeChildrenChanged EventType = 4
)

// StateSyncConnected is the session state in every notification.
const StateSyncConnected int32 = 3

// Permission bits of an ACL.
const (
	PermRead   int32 = 1
	PermWrite  int32 = 2
	PermCreate int32 = 4
	PermDelete int32 = 8
	PermAdmin  int32 = 16
)

// Create modes, the flags of a create request.
const (
	ModePersistent           int32 = 0
	ModeEphemeral            int32 = 1
	ModePersistentSequential int32 = 2
	ModeEphemeralSequential  int32 = 3
)
