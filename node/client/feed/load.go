package feed

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"maps"

	"baton/node/broker/jms/header"
	"baton/node/client"
	"baton/node/client/export"
	"baton/node/pkg/textfile"
	"baton/node/pkg/textfmt"
	"baton/node/protocol/stomp"
)

// ExportLineMax bounds one line of an export, in bytes. JSON needs up to six bytes for each byte of a body of 100 MiB.
const ExportLineMax = 7 * 100 << 20

// An ExportLine is a message of an export, or the error of an invalid line.
type ExportLine struct {
	export.Message
	Number int // the first line has the number 1
	Err    error
}

// Exported returns the lines of an export that are not blank.
func Exported(r io.Reader) iter.Seq[ExportLine] {
	return func(yield func(ExportLine) bool) {
		number := 0
		for text, err := range textfile.Lines(r, ExportLineMax) {
			number++
			if err == nil && len(bytes.TrimSpace(text)) == 0 {
				continue
			}
			line := ExportLine{Number: number, Err: err}
			if err == nil {
				line.Message, line.Err = export.Parse(text)
			}
			if !yield(line) {
				return
			}
		}
	}
}

// A loadedLine is a line that a load has taken.
type loadedLine struct {
	number   int
	restores bool // the message returns to its queue
}

// Loaded counts the confirmed messages of a load.
type Loaded struct {
	Sent     int
	Restored int // the part of Sent that has returned to its queue, and has bypassed the routes
}

// DescribeRestored returns the sentence on the restored messages.
func (l Loaded) DescribeRestored() string {
	return textfmt.Count(l.Restored, "message") + " returned to the original queue and bypassed its routes."
}

// Loaded returns the counts so far. Only [Sender.Load] restores messages.
func (s *Sender) Loaded() Loaded {
	l := Loaded{Sent: s.Sent()}
	for _, line := range s.lines[:min(l.Sent, len(s.lines))] {
		if line.restores {
			l.Restored++
		}
	}
	return l
}

// Load sends the exported messages in r. It stops at the first line that is invalid or that the broker rejects, and the
// error names that line. The client should request the shovel extension, which preserves JMS types.
//
// A message that returns to the queue and the cluster of its export bypasses the routes, unless Config.Headers schedules it.
func (s *Sender) Load(ctx context.Context, r io.Reader) error {
	err := s.sendEach(ctx, func(yield func(inputMessage) bool) {
		for line := range Exported(r) {
			err := line.Err
			if err == nil {
				err = s.adapt(ctx, line.Message)
			}
			if !yield(inputMessage{Outgoing: client.Outgoing{Headers: line.Headers, Body: line.Body}, line: line.Number, err: err}) {
				return
			}
		}
	})
	if err != nil {
		return fmt.Errorf("cannot load line %d (%d sent before it): %w", s.lines[s.Sent()].number, s.Sent(), err)
	}
	return nil
}

// adapt adds the sender's headers to those of an exported message. It fails if the broker cannot receive the message.
func (s *Sender) adapt(ctx context.Context, m export.Message) error {
	maps.Copy(m.Headers, s.cfg.Headers)
	addDefaultPersistence(m.Headers)
	delete(m.Headers, stomp.HeaderRestore)
	mayReturn := m.ReturnsTo(m.Cluster, s.cfg.To) && !s.schedules()
	if !m.NeedsShovel && !mayReturn {
		return nil
	}
	peer, err := s.conn.Peer(ctx)
	switch {
	case err != nil:
		return err
	case m.NeedsShovel && !peer.Shovel:
		return fmt.Errorf("the message has JMS types, which %s cannot receive over STOMP; "+
			"to load it with string headers, remove its property_types and body_type", peer.Address)
	case mayReturn && m.Cluster == peer.BrokerID:
		m.Headers[stomp.HeaderRestore] = m.Cluster
	}
	return nil
}

// schedules reports whether the sender's headers delay its messages. The broker routes those when they are due.
func (s *Sender) schedules() bool {
	for name := range s.cfg.Headers {
		if header.Is(name, header.Scheduling) {
			return true
		}
	}
	return false
}

// addDefaultPersistence makes a message persistent unless its headers say otherwise. Brokers differ in their default.
func addDefaultPersistence(headers map[string]string) {
	headers["persistent"] = cmp.Or(headers["persistent"], "true")
}
