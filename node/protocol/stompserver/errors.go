package stompserver

import (
	"fmt"

	"baton/node/auth"
)

// An ERROR frame with OutcomeHeader set to OutcomeInDoubt means that the operation may still be
// committed. A message that is resent with the same [DedupHeader] is stored only once.
const (
	OutcomeHeader  = "baton-outcome"
	OutcomeInDoubt = "in-doubt"
)

// refusal is an error that is sent to the client as an ERROR frame. A fatal refusal also closes the
// connection.
type refusal struct {
	text     string
	fatal    bool
	versions string       // supported versions; set only if version negotiation failed
	inDoubt  bool         // the operation may still be committed
	denial   *auth.Denial // authorization failure to log; nil for other errors
}

func (r *refusal) Error() string { return r.text }

func newRefusal(format string, args ...any) error {
	return &refusal{text: fmt.Sprintf(format, args...)}
}

func newFatalRefusal(format string, args ...any) error {
	return &refusal{text: fmt.Sprintf(format, args...), fatal: true}
}
