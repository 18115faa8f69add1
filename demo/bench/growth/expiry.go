package growth

import (
	"errors"
	"strconv"
	"time"

	"baton/node/sleep"
)

func expiresAt(at time.Time) func(int) headers {
	h := headers{"expires", strconv.FormatInt(at.UnixMilli(), 10)}
	return func(int) headers { return h }
}

// sendExpiring sends n messages that expire at the same time, and returns that time.
func sendExpiring(c *conn, n int) (at time.Time, err error) {
	const sendTimeMax = 100 * time.Microsecond // per message
	at = time.Now().Add(2*time.Second + time.Duration(n)*sendTimeMax).Truncate(time.Millisecond)
	if err := c.send("/queue/expiring", n, kibibyte[:100], expiresAt(at)); err != nil {
		return at, err
	}
	if time.Until(at) < 200*time.Millisecond {
		return at, errors.New("the messages expired during the setup; run the benchmark on an idle machine")
	}
	return at, nil
}

// runExpiry returns the cost per message when n messages expire at once. It includes the delivery
// from the dead-letter queue, which shows when the expiry is complete.
func runExpiry(t *trial, n int) (float64, error) {
	c, err := t.dial()
	if err != nil {
		return 0, err
	}
	if err := c.subscribe("1", "/queue/DLQ"); err != nil {
		return 0, err
	}
	at, err := sendExpiring(c, n)
	if err != nil {
		return 0, err
	}
	sleep.For(t.ctx, time.Until(at)-100*time.Millisecond)
	return t.measure(func() (_ int, err error) {
		for i := 0; i < n && err == nil; i++ {
			_, err = c.receive()
		}
		return n, err
	})
}

// runExpiryBacklog lets 10,000 messages expire while another queue holds n that expire the next day.
func runExpiryBacklog(t *trial, n int) (float64, error) {
	c, err := t.dial()
	if err != nil {
		return 0, err
	}
	if err := c.send("/queue/tomorrow", n, []byte("x"), expiresAt(time.Now().Add(24*time.Hour))); err != nil {
		return 0, err
	}
	return runExpiry(t, 10_000)
}

// runExpiryDelay returns a workload that measures how late a message on another queue arrives. The
// message is due just after n messages expire. It is either scheduled in advance or sent then.
func runExpiryDelay(scheduled bool) func(t *trial, n int) (float64, error) {
	return func(t *trial, n int) (float64, error) {
		const queue = "/queue/other"
		c, err := t.dial()
		if err != nil {
			return 0, err
		}
		if err := c.subscribe("1", queue); err != nil {
			return 0, err
		}
		at, err := sendExpiring(c, n)
		if err != nil {
			return 0, err
		}
		due, h := at.Add(5*time.Millisecond), headers{}
		if scheduled {
			h = headers{"AMQ_SCHEDULED_DELAY", strconv.FormatInt(time.Until(due).Milliseconds()+1, 10)}
		} else {
			sleep.For(t.ctx, time.Until(due))
		}
		if err := c.send(queue, 1, kibibyte, func(int) headers { return h }); err != nil {
			return 0, err
		}
		_, err = c.receive()
		return float64(time.Since(due).Microseconds()), err
	}
}

// passMessages sends n messages and receives n messages.
func (c *conn) passMessages(destination string, n int, extra func(int) headers) (int, error) {
	err := c.send(destination, n, []byte("x"), extra)
	for i := 0; i < n && err == nil; i++ {
		_, err = c.receive()
	}
	return n, err
}

// runConsumedExpiry sends one message at a time with a delay of 2 ms, after n messages were consumed
// an hour before their expiry.
func runConsumedExpiry(t *trial, n int) (float64, error) {
	const queue = "/queue/consumed"
	c, err := t.dial()
	if err != nil {
		return 0, err
	}
	if err := c.subscribe("1", queue); err != nil {
		return 0, err
	}
	if _, err := c.passMessages(queue, n, expiresAt(time.Now().Add(time.Hour))); err != nil {
		return 0, err
	}
	return t.measureRepeated(func() (int, error) {
		return c.passMessages(queue, 1, func(int) headers { return headers{"AMQ_SCHEDULED_DELAY", "2"} })
	})
}

// runOverdue sends one message at a time that has already expired, after n such messages.
func runOverdue(t *trial, n int) (float64, error) {
	const queue = "/queue/overdue"
	c, err := t.dial()
	if err != nil {
		return 0, err
	}
	if err := c.subscribe("1", "/queue/DLQ"); err != nil {
		return 0, err
	}
	expired := expiresAt(time.Now().Add(-time.Minute))
	if _, err := c.passMessages(queue, n, expired); err != nil {
		return 0, err
	}
	return t.measureRepeated(func() (int, error) { return c.passMessages(queue, 1, expired) })
}
