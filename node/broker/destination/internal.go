package destination

import (
	"strconv"
	"strings"
)

// Marker bytes of internal queue names.
const (
	markLevel   = "\x01"
	markDurable = "\x02"
	markSystem  = "\x03"
	separator   = "\x00"
)

// PriorityNormal is the default message priority. Its messages are stored under the plain queue
// name; see [Level].
const PriorityNormal = 4

// Schedule is the internal queue that stores scheduled messages.
const Schedule = markSystem + "schedule"

// Prepared is the internal queue that stores prepared XA transactions.
const Prepared = markSystem + "prepared"

// Consumable reports whether clients can consume from the named stored queue.
func Consumable(name string) bool { return name != Schedule && name != Prepared }

// Level returns the name under which the log stores a queue's messages of one priority (0 to 9). For
// PriorityNormal it is the queue name itself. Any other priority adds a marker byte and a digit as a prefix.
func Level(queue string, priority uint8) string {
	if priority == PriorityNormal {
		return queue
	}
	return markLevel + string('0'+priority) + queue
}

// SplitLevel reverses Level. A name without a level marker has PriorityNormal.
func SplitLevel(name string) (queue string, priority uint8) {
	rest, isMarked := strings.CutPrefix(name, markLevel)
	if !isMarked || len(rest) < 2 { // a digit and a queue name must follow the marker
		return name, PriorityNormal
	}
	digit := rest[0]
	if digit < '0' || digit > '9' {
		return name, PriorityNormal
	}
	return rest[1:], digit - '0'
}

// Durable returns the internal queue name of a durable subscription. A recreated subscription has a
// new generation number and therefore a new queue.
func Durable(client, name string, number uint64) string {
	return markDurable + client + separator + name + separator + strconv.FormatUint(number, 10)
}

// SplitDurable reverses Durable, ignoring any priority level. ok is false if the queue does not
// belong to a durable subscription.
func SplitDurable(queue string) (client, name string, number uint64, ok bool) {
	queue, _ = SplitLevel(queue)
	rest, ok := strings.CutPrefix(queue, markDurable)
	if !ok {
		return "", "", 0, false
	}
	parts := strings.Split(rest, separator)
	if len(parts) != 3 {
		return "", "", 0, false
	}
	number, err := strconv.ParseUint(parts[2], 10, 64)
	if err != nil {
		return "", "", 0, false
	}
	return parts[0], parts[1], number, true
}

// labelPrefix starts the label of a durable subscription's queue.
const labelPrefix = "durable:"

// A label percent-encodes the colons of the subscription name, so that the last colon ends the
// client ID.
var (
	labelEncoder = strings.NewReplacer("%", "%25", ":", "%3A")
	labelDecoder = strings.NewReplacer("%25", "%", "%3A", ":")
)

// ParseLabel returns the durable subscription that a result of [Label] names. ok is false for any
// other name. [CheckName] rejects the names for which ok is true.
func ParseLabel(label string) (client, name string, ok bool) {
	rest, ok := strings.CutPrefix(label, labelPrefix)
	if !ok {
		return "", "", false
	}
	colon := strings.LastIndexByte(rest, ':')
	hasClient := colon > 0
	hasName := colon < len(rest)-1
	if !hasClient || !hasName {
		return "", "", false
	}
	return rest[:colon], labelDecoder.Replace(rest[colon+1:]), true
}

// Label returns the name of a stored queue for the admin API, errors and logs. It omits the priority
// level. The label of a durable subscription's queue is "durable:CLIENT:NAME".
func Label(queue string) string {
	if client, name, _, ok := SplitDurable(queue); ok {
		return labelPrefix + client + ":" + labelEncoder.Replace(name)
	}
	queue, _ = SplitLevel(queue)
	if name, ok := strings.CutPrefix(queue, markSystem); ok {
		return "(" + name + ")"
	}
	return queue
}

// CheckIdentity validates a client ID or subscription name for use in a queue name. The first
// argument names the value in the error text. Error: ErrInvalid.
func CheckIdentity(what, value string) error {
	switch {
	case value == "":
		return invalidf("the %s is empty", what)
	case len(value) > IdentityMax:
		return tooLargef("the %s is too long (%d bytes, limit %d)", what, len(value), IdentityMax)
	case !isPrintable(value):
		return invalidf("the %s is not valid UTF-8 or contains a control character", what)
	}
	return nil
}

// IdentityMax is the maximum length of a client ID or subscription name in bytes.
const IdentityMax = 512

// Internal reports whether name is an internal queue name, which clients cannot use. Such a name starts with a
// control character.
func Internal(name string) bool { return name != "" && name[0] < ' ' }
