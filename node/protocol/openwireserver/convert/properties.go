package convert

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"baton/node/broker/deliverytime"
	"baton/node/broker/jms"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/openwire"
)

// RemoveUserID removes the field UserID and the property JMSXUserID, so that a client cannot forge its
// identity. It also removes the properties whose names are not valid text, because Java reads an overlong UTF-8
// sequence as an ordinary character. It returns [openwire.ErrMalformed] for invalid properties.
func RemoveUserID(m *openwire.Message, modifiedUTF8 bool) error {
	m.UserID = ""
	if !bytes.Contains(m.Properties, []byte(jms.PropertyUser)) && !slices.ContainsFunc(m.Properties, mayStartOverlongASCII) {
		return nil
	}
	all, err := parseChecked(m.Properties)
	if err != nil {
		return err
	}
	kept := slices.DeleteFunc(all, func(e primitive.Entry) bool {
		return e.Name == jms.PropertyUser || !primitive.IsText([]byte(e.Name))
	})
	if len(kept) < len(all) {
		m.Properties = encodeProperties(kept, modifiedUTF8)
	}
	return nil
}

// mayStartOverlongASCII reports whether b can start the encoding of an ASCII character in two or three bytes.
func mayStartOverlongASCII(b byte) bool { return b == 0xc0 || b == 0xc1 || b == 0xe0 }

// parseChecked decodes message properties. Its error is that of checkProperties.
func parseChecked(properties []byte) (primitive.Map, error) {
	if err := checkProperties(properties); err != nil {
		return nil, err
	}
	return primitive.ParseMap(properties)
}

// RemoveSchedule removes the scheduling properties from a message, as ActiveMQ does, and returns them. It returns
// [openwire.ErrMalformed] for invalid properties.
func RemoveSchedule(m *openwire.Message, modifiedUTF8 bool) (removed primitive.Map, err error) {
	if !bytes.Contains(m.Properties, []byte("AMQ_SCHEDULED_")) {
		return nil, nil
	}
	all, err := parseChecked(m.Properties)
	if err != nil {
		return nil, err
	}
	kept := all[:0]
	for _, e := range all {
		switch e.Name {
		case deliverytime.HeaderDelay, deliverytime.HeaderPeriod, deliverytime.HeaderRepeat, deliverytime.HeaderCron:
			removed = append(removed, e)
		default:
			kept = append(kept, e)
		}
	}
	m.Properties = encodeProperties(kept, modifiedUTF8)
	return removed, nil
}

// ParseSchedule converts the result of [RemoveSchedule] to an unvalidated plan. As in ActiveMQ, a null property is
// absent, a negative delay or period is 0, and a negative repeat count is unlimited. Error: [deliverytime.ErrPlan].
func ParseSchedule(properties primitive.Map) (plan deliverytime.Plan, err error) {
	for _, e := range properties {
		if e.Value == nil { // the Java client also sends null for a value of the wrong type, such as a long repeat count
			continue
		}
		text := jms.FormatValue(e.Value)
		if e.Name == deliverytime.HeaderCron {
			plan.Cron = strings.TrimSpace(text)
			continue
		}
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return plan, fmt.Errorf("%w: %s must be a number", deliverytime.ErrPlan, e.Name)
		}
		switch e.Name {
		case deliverytime.HeaderDelay:
			plan.Delay = max(n, 0)
			plan.DelayOrPeriodSet = true
		case deliverytime.HeaderPeriod:
			plan.Period = max(n, 0)
			plan.DelayOrPeriodSet = true
		case deliverytime.HeaderRepeat:
			plan.Repeat = max(n, deliverytime.Forever)
		}
	}
	return plan, nil
}

func checkProperties(b []byte) error {
	if err := primitive.CheckMap(b); err != nil {
		return fmt.Errorf("cannot decode the message properties: %w", err)
	}
	return nil
}

// encodeProperties encodes properties for a client. The modifiedUTF8 flag is that of [OpenWire].
func encodeProperties(properties primitive.Map, modifiedUTF8 bool) []byte {
	if modifiedUTF8 {
		return primitive.AppendMap(nil, properties)
	}
	return primitive.AppendMapUTF8(nil, properties)
}
