package jms

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"baton/node/broker/schedule"
	"baton/node/protocol/openwire"
)

// propertyUser is where applications look for whom the broker knows the sender as.
const propertyUser = "JMSXUserID"

// DropUser takes that property out of a message: no client says who it is. Error:
// openwire.ErrMalformed.
func DropUser(m *openwire.Message, modified bool) error {
	if !bytes.Contains(m.Properties, []byte(propertyUser)) {
		return nil
	}
	all, err := parseChecked(m.Properties)
	if err != nil {
		return err
	}
	m.Properties = openwire.AppendMap(nil, slices.DeleteFunc(all, func(e openwire.Entry) bool { return e.Name == propertyUser }), modified)
	return nil
}

// parseChecked reads the properties of a client, if they are within the limits.
func parseChecked(properties []byte) (openwire.Map, error) {
	if err := checkProperties(properties); err != nil {
		return nil, err
	}
	return openwire.ParseMap(properties)
}

// TakePlan takes the properties that schedule a message out of it, as ActiveMQ does, and
// returns them as a plan, which has yet to be checked. Errors: openwire.ErrMalformed,
// schedule.ErrPlan.
func TakePlan(m *openwire.Message, modified bool) (plan schedule.Plan, err error) {
	if !bytes.Contains(m.Properties, []byte("AMQ_SCHEDULED_")) {
		return plan, nil
	}
	all, err := parseChecked(m.Properties)
	if err != nil {
		return plan, err
	}
	numbers := map[string]*int64{schedule.HeaderDelay: &plan.Delay, schedule.HeaderPeriod: &plan.Period, schedule.HeaderRepeat: &plan.Repeat}
	kept := all[:0]
	for _, e := range all {
		to := numbers[e.Name]
		switch {
		case e.Name == schedule.HeaderCron:
			plan.Cron = strings.TrimSpace(text(e.Value))
		case to != nil:
			if *to, err = strconv.ParseInt(text(e.Value), 10, 64); err != nil {
				return plan, fmt.Errorf("%w: %s is no number", schedule.ErrPlan, e.Name)
			}
		default:
			kept = append(kept, e)
		}
	}
	m.Properties = openwire.AppendMap(nil, kept, modified)
	return plan, nil
}
