package convert

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"baton/node/broker/jms"
	"baton/node/broker/jms/primitive"
	"baton/node/broker/schedule"
	"baton/node/protocol/openwire"
)

// RemoveUserID removes the field UserID and the property JMSXUserID, so that a client cannot forge its
// identity. It returns [openwire.ErrMalformed] for invalid properties.
func RemoveUserID(m *openwire.Message, modified bool) error {
	m.UserID = ""
	if !bytes.Contains(m.Properties, []byte(jms.PropertyUser)) {
		return nil
	}
	all, err := parseChecked(m.Properties)
	if err != nil {
		return err
	}
	m.Properties = primitive.AppendMap(nil, slices.DeleteFunc(all, func(e primitive.Entry) bool {
		return e.Name == jms.PropertyUser
	}), modified)
	return nil
}

func parseChecked(properties []byte) (primitive.Map, error) {
	if err := checkProperties(properties); err != nil {
		return nil, err
	}
	return primitive.ParseMap(properties)
}

// ExtractSchedule removes the scheduling properties from a message, as ActiveMQ does, and returns them as
// an unvalidated schedule. It returns [openwire.ErrMalformed] or [schedule.ErrPlan] for invalid
// properties.
func ExtractSchedule(m *openwire.Message, modified bool) (plan schedule.Plan, err error) {
	if !bytes.Contains(m.Properties, []byte("AMQ_SCHEDULED_")) {
		return plan, nil
	}
	all, err := parseChecked(m.Properties)
	if err != nil {
		return plan, err
	}
	numbers := map[string]*int64{
		schedule.HeaderDelay:  &plan.Delay,
		schedule.HeaderPeriod: &plan.Period,
		schedule.HeaderRepeat: &plan.Repeat,
	}
	kept := all[:0]
	for _, e := range all {
		to := numbers[e.Name]
		switch {
		case e.Name == schedule.HeaderCron:
			plan.Cron = strings.TrimSpace(jms.FormatValue(e.Value))
		case to != nil:
			plan.Timed = plan.Timed || e.Name != schedule.HeaderRepeat
			*to, err = strconv.ParseInt(jms.FormatValue(e.Value), 10, 64)
			if err != nil {
				return plan, fmt.Errorf("%w: %s must be a number", schedule.ErrPlan, e.Name)
			}
		default:
			kept = append(kept, e)
		}
	}
	m.Properties = primitive.AppendMap(nil, kept, modified)
	return plan, nil
}

func checkProperties(b []byte) error {
	if err := primitive.CheckMap(b); err != nil {
		return fmt.Errorf("cannot decode the message properties: %w", err)
	}
	return nil
}
