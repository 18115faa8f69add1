package operator

import (
	"bytes"
	"context"

	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/client/export"
	"baton/node/internal/panics"
	"baton/node/protocol/stompserver"
)

// Export converts each message as a STOMP export does, so that both have the same format.
func (o Operator) Export(
	ctx context.Context, queue string, s *adminapi.Selection, write func(adminapi.ExportEntry) error,
) (adminapi.Progress, error) {
	service, err := o.cfg.Service()
	if err != nil {
		return adminapi.Progress{}, toAPIError(err)
	}
	cluster := service.Broker.Origin().ID
	return callBroker(o, skipIndexWait, func(a *broker.Admin) (adminapi.Progress, error) {
		var frames stompserver.Exporter
		return a.Export(ctx, queue, s, func(m broker.ExportedMessage) (refusal string, err error) {
			line, err := formatExported(&frames, cluster, queue, m)
			if err != nil {
				skipped := adminapi.ExportEntry{Skipped: m.Ref.String(), Reason: err.Error()}
				return "the export format cannot represent some messages", write(skipped)
			}
			return "", write(adminapi.ExportEntry{Message: bytes.TrimSuffix(line, []byte("\n"))})
		})
	})
}

// formatExported returns the line of a message in an export. It recovers from panics, because the body is untrusted input.
func formatExported(frames *stompserver.Exporter, cluster, queue string, m broker.ExportedMessage) (line []byte, err error) {
	defer panics.Recover(&err)
	frame, err := frames.Frame(&broker.Delivery{
		Message:      m.Message,
		Destination:  destination.QueueNamed(queue).String(),
		Redeliveries: m.Redeliveries,
		Redelivered:  m.Redelivered,
		Inherited:    m.Inherited,
	}, m.BodyMax)
	if err != nil {
		return nil, err
	}
	return export.FormatFrame(frame, cluster)
}
