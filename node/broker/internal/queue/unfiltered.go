package queue

import (
	"slices"

	"baton/node/broker/jms"
	"baton/store/record"
)

// The queue of a topic subscription normally gets only the messages that the selector matches. If the
// evaluation is too expensive for the sender, the queue gets the message unfiltered. The subscription's
// selector then decides before the delivery.

// headerUnfiltered marks an unfiltered message in the log. It follows the topic header, and is not
// delivered.
const headerUnfiltered = "baton-unfiltered"

// MarkUnfiltered marks the headers of a copy for a durable subscription, which start with the topic
// header. It may reuse the slice.
func MarkUnfiltered(headers []record.HeaderField) []record.HeaderField {
	return slices.Insert(headers, 1, record.HeaderField{Name: headerUnfiltered, Value: "true"})
}

// isMarkedUnfiltered reports whether m has the mark of MarkUnfiltered, which follows the topic header.
func isMarkedUnfiltered(m *record.Message) bool {
	if len(m.Headers) < 2 {
		return false
	}
	return m.Headers[1].Name == headerUnfiltered && m.Headers[0].Name == jms.HeaderDestination
}

// withoutUnfilteredMark returns m, or a copy of m without the mark.
func withoutUnfilteredMark(m *record.Message) *record.Message {
	if !isMarkedUnfiltered(m) {
		return m
	}
	unmarked := *m
	const markIndex = 1 // the mark follows the topic header
	unmarked.Headers = slices.Concat(m.Headers[:markIndex], m.Headers[markIndex+1:])
	return &unmarked
}

// A Filtering lists unfiltered messages. The caller evaluates the consumer's selector on each Content,
// sets Seen and Wanted, and calls [Queue.Filtered]. A consumer without a selector wants every message.
type Filtering struct {
	Consumer *Consumer
	List     []Candidate
}

// beginFiltering lists the unfiltered messages at the start of waiting whose content is cached.
func (q *Queue) beginFiltering(waiting []*Message) *Filtering {
	f := &Filtering{Consumer: q.plain[0]}
	bytes := 0
	for _, m := range waiting {
		if m.content == nil || len(f.List) == stepMax || bytes >= selectorScanBytesMax {
			break
		}
		m.readHeaders(m.content)
		if !m.unfiltered {
			break
		}
		bytes += m.Size
		f.List = append(f.List, Candidate{Read: newRead(m), Content: withoutUnfilteredMark(m.content)})
	}
	return f
}

// Filtered completes a Filtering. It returns the messages that the selector does not match. The caller
// must acknowledge them like the result of Settle.
func (q *Queue) Filtered(f *Filtering) (unwanted []*Message) {
	c := f.Consumer
	if !c.attached {
		return nil
	}
	for _, x := range f.List {
		m := x.Message
		switch {
		case !x.Seen || m.state != waiting:
			// The message was not evaluated, or has been taken meanwhile.
		case x.Wanted:
			m.unfiltered = false
		default:
			q.removeIfWaiting(m)
			q.takeContent(m)
			m.consumer = c
			m.level.addNotWaiting(m)
			unwanted = append(unwanted, m)
		}
	}
	c.markAcking(unwanted)
	c.updateCredit()
	return unwanted
}
