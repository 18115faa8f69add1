package broker

import "time"

// SetPrefetch changes how many messages the subscription may have delivered and not
// settled, up to Config.PrefetchMax. With 0 it gets those that it asks for.
func (c *Subscription) SetPrefetch(n int) {
	n = min(max(n, 0), c.b.cfg.PrefetchMax)
	if c.prefetch.Swap(int64(n)) != int64(n) {
		c.from.setPrefetch(n)
	}
}

// Ask lets the subscription have one message, whatever its prefetch says. To ask again
// before that came changes nothing but the number, by which the client can take it back.
func (c *Subscription) Ask() (number uint64) {
	c.asks.Lock()
	defer c.asks.Unlock()
	c.asks.last++
	c.from.ask()
	return c.asks.last
}

// Unask takes the newest Ask back. If no message has answered it the client gets a
// Delivery with End.
func (c *Subscription) Unask(number uint64) {
	c.asks.Lock()
	defer c.asks.Unlock()
	if c.asks.last == number && c.from.unask() {
		c.client.Deliver(Delivery{Subscription: c, End: true})
	}
}

// lookMax is how long UnaskIfNone looks for a message at most: others may keep a queue
// busy for ever.
const lookMax = time.Second

// UnaskIfNone is Unask as soon as there is nothing for the subscription in its queues,
// what was committed before this included. It does not wait for that.
func (c *Subscription) UnaskIfNone(number uint64) {
	c.b.run(func() {
		c.b.cfg.CatchUp()
		c.awaitIdle()
		c.Unask(number)
	})
}

// awaitIdle returns when no queue of the subscription has something to deliver, or
// after lookMax.
func (c *Subscription) awaitIdle() {
	patience := time.NewTimer(lookMax)
	defer patience.Stop()
	for _, d := range c.from.queues() {
		idle := make(chan struct{})
		d.whenIdle(func() { close(idle) })
		select {
		case <-idle:
		case <-patience.C:
			return
		case <-c.b.ctx.Done():
			return
		}
	}
}

// whenIdle calls f, with the lock, when the queue has nothing to deliver for now.
func (d *dispatcher) whenIdle(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.running {
		d.idle = append(d.idle, f)
	} else {
		f()
	}
}
