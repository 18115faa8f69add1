// Package deliverytime computes the delivery times of scheduled and recurring messages. Callers supply
// the current time.
//
// Producers use ActiveMQ's headers:
//
//	AMQ_SCHEDULED_DELAY   milliseconds until the first delivery
//	AMQ_SCHEDULED_PERIOD  milliseconds between deliveries
//	AMQ_SCHEDULED_REPEAT  number of deliveries after the first; -1 means unlimited
//	AMQ_SCHEDULED_CRON    minute, hour, day of month, month, day of week
//
// Without a delay, the first delivery is after one period. With cron and no repeat, the message is
// sent at every matching time, and the delay postpones only the first. With cron and repeat, each
// matching time starts its own series of deliveries.
//
// A cron expression is evaluated in the time zone of its plan, never in the local zone of the
// process. [Cron.Next] describes daylight saving time.
//
// A plan always holds an expression in the syntax of Unix cron. [Plan.ImitateActiveMQ] converts the syntax of ActiveMQ
// before the plan is stored, so the times of a stored plan do not depend on the configuration.
package deliverytime
