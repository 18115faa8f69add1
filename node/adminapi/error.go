package adminapi

import "errors"

// Error is a failure with a stable code. It is the response body of a failed request.
type Error struct {
	Code    string `json:"code"` // one of the codes in ErrorCodes
	Message string `json:"message"`
	// Startup is set only with [CodeStarting].
	Startup *Startup `json:"startup,omitempty"`
	cause   error
}

func (e *Error) Error() string { return e.Message }

// Unwrap returns the error that was passed to [WithCode], or nil.
func (e *Error) Unwrap() error { return e.cause }

// WithCode returns an [Error] that has the text of err, and wraps it.
func WithCode(code string, err error) error {
	return &Error{Code: code, Message: err.Error(), cause: err}
}

// Error codes of the admin API and of the commands. Scripts depend on them, so a code never changes its
// meaning. [ErrorCodes] describes them.
const (
	CodeBadRequest      = "bad_request"
	CodeTLSRequired     = "tls_required"
	CodeUnauthenticated = "unauthenticated"
	CodeForbidden       = "forbidden"
	CodeNoQueue         = "no_queue"
	CodeNoNode          = "no_node"
	CodeNotFound        = "not_found"
	CodeInUse           = "in_use"
	CodeNotLeader       = "not_leader"
	CodeQuorumRisk      = "quorum_risk"
	CodeRefused         = "refused"
	CodeTooLarge        = "too_large"
	CodeFailed          = "failed"
	CodeBusy            = "busy"
	CodeRetryLater      = "not_now"
	CodeStarting        = "starting"
	CodeNoQuorum        = "no_quorum"
	CodeInDoubt         = "in_doubt"
	CodeFull            = "full"
	CodeDiskFull        = "disk_full"
	CodeUsage           = "usage"
	CodeUnreachable     = "unreachable"
	CodeNoLeader        = "no_leader"
	CodeUnsupported     = "unsupported"
	CodeTimeout         = "timeout"
	CodeInterrupted     = "interrupted"
)

// ErrorCodes is the table of error codes that the manual shows.
var ErrorCodes = []struct {
	Code    string
	Status  int // HTTP status; 0 if only commands report the code
	Meaning string
}{
	{CodeBadRequest, 400, "The node refused a parameter or the request body as invalid."},
	{CodeTLSRequired, 400, "The port accepts only TLS."},
	{CodeUnauthenticated, 401, "The credentials are missing or wrong."},
	{CodeForbidden, 403, "The role or a permission is insufficient, or the request may come from a web page."},
	{CodeNoQueue, 404, "The queue does not exist."},
	{CodeNoNode, 404, "The cluster does not know the node."},
	{CodeNotFound, 404, "The client, subscription, schedule or transaction does not exist."},
	{CodeInUse, 409, "The queue or the subscription is in use."},
	{CodeNotLeader, 409, "Send the request to the leader."},
	{CodeQuorumRisk, 409, "The cluster would stop serving clients. `--force` or `force=true` overrides the check."},
	{CodeRefused, 409, "The state of the cluster does not allow the operation."},
	{CodeTooLarge, 413, "The request exceeds a limit."},
	{CodeFailed, 500, "The operation failed for another reason."},
	{CodeBusy, 503, "The node has reached a limit. Try again later."},
	{CodeRetryLater, 503, "An election, a membership change or a ZooKeeper outage prevents the operation. Try again later."},
	{CodeStarting, 503, "The node is opening its store. `startup.rebuild_percent` is the progress of an index rebuild. Try again later."},
	{CodeNoQuorum, 503, "The leader has no quorum."},
	{CodeInDoubt, 503, "The operation was interrupted, and may or may not take effect."},
	{CodeFull, 503, "The queue or the store is full."},
	{CodeDiskFull, 507, "The disk is full."},
	{CodeUsage, 0, "The command line or the configuration is invalid, or the command needs `--yes`."},
	{CodeUnreachable, 0, "A node or ZooKeeper could not be reached."},
	{CodeNoLeader, 0, "No leader responds."},
	{CodeUnsupported, 0, "The node does not have the operation, for example because it has another version."},
	{CodeTimeout, 0, "`--timeout` expired. The operation may still take effect."},
	{CodeInterrupted, 0, "A signal ended the command. The operation may still take effect."},
}

// CodeOf returns the code of the outermost [Error] in err. It also classifies the other errors of a
// [Client]. It returns "" for any other error.
func CodeOf(err error) string {
	coded, hasCode := errors.AsType[*Error](err)
	_, isRisk := errors.AsType[QuorumRiskError](err)
	_, isUnreachable := errors.AsType[*UnreachableError](err)
	switch {
	case hasCode:
		return coded.Code
	case isRisk:
		return CodeQuorumRisk
	case errors.Is(err, ErrDenied):
		return CodeUnauthenticated
	case errors.Is(err, ErrUnsupported):
		return CodeUnsupported
	case isUnreachable:
		return CodeUnreachable
	}
	return ""
}
