package management

import (
	"context"

	"baton/node/adminapi"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/storage"
	"baton/store/index"
	"baton/store/record"
)

// An ExportedMessage is a stored message and the history of its deliveries.
type ExportedMessage struct {
	Ref                    adminapi.Ref
	Message                *record.Message // read-only
	Redeliveries           int
	Redelivered, Inherited bool // see broker.Delivery
	BodyMax                int  // size in bytes up to which the body may be decompressed
}

// Export calls write for each selected message in delivery order, including unacknowledged ones. It does not change the
// queue. A nil selection exports all messages present at the start of the call. write returns the reason why it skips a
// message, or "". Errors: those of write and of Browse, and errors from ctx.
func (a *Admin) Export(
	ctx context.Context, name string, request *adminapi.Selection, write func(ExportedMessage) (refusal string, err error),
) (adminapi.Progress, error) {
	s, err := a.openSelection(ctx, name, request)
	if err != nil {
		return adminapi.Progress{}, err
	}
	defer s.close()
	t := newTally(s)
	err = s.forEachPage(queueStart, storage.PageSize, func(page entryPage) error {
		t.skipRemoved(page.missing...)
		return s.readMessages(page, func(e index.Entry, m *record.Message, matches bool) error {
			x := ExportedMessage{Ref: refOf(page.priority, e.Sequence), Redeliveries: int(e.Redeliveries), BodyMax: a.bodyMax}
			if !t.isSelected(x.Ref, m, matches) {
				return nil
			}
			x.Message = queue.WithoutUnfilteredMark(m)
			x.Redelivered, x.Inherited = message.RedeliveryFlags(m)
			x.Redelivered = x.Redelivered || e.Redeliveries > 0
			refusal, err := write(x)
			if refusal != "" {
				t.skip(x.Ref, refusal)
			} else if err == nil {
				t.Done++
			}
			return err
		})
	})
	return t.result(err)
}
