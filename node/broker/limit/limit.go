package limit

import "fmt"

// Fixed is the setting of a limit that is not configurable.
const Fixed = "(fixed)"

// Disks is the setting of a store limit that follows from the size of the disks.
const Disks = "the disk space"

// An Error means that a client has exceeded a limit. Its text can be sent to that client.
type Error struct {
	Setting string // flag or policy key, such as "--max-body" or "limits.messages"; or Fixed or Disks
	Err     error
	// Remedy is a clause that says what an operator should do. It may be empty.
	Remedy string
	// Temporary is true if the same request can succeed later, because other requests use up the limit.
	Temporary bool
}

// Errorf returns an [*Error] for a setting. It formats the cause like [fmt.Errorf].
func Errorf(setting, format string, args ...any) error {
	return &Error{Setting: setting, Err: fmt.Errorf(format, args...)}
}

// WithRemedy is like [Errorf], and also sets Error.Remedy.
func WithRemedy(setting, remedy, format string, args ...any) error {
	return &Error{Setting: setting, Err: fmt.Errorf(format, args...), Remedy: remedy}
}

// Reason returns the cause and the remedy, without the setting.
func (e *Error) Reason() string {
	if e.Remedy == "" {
		return e.Err.Error()
	}
	return e.Err.Error() + "; " + e.Remedy
}

func (e *Error) Error() string {
	if e.Setting == Fixed {
		return e.Reason() + "; this limit is not configurable"
	}
	return e.Reason() + "; the limit is set by " + e.Setting
}

func (e *Error) Unwrap() error { return e.Err }
