package load

import (
	"context"
	"time"

	"baton/node/client"
)

// PoisonHeader marks a poison message. Consumers reject such a message with a NACK on every
// delivery.
const PoisonHeader = "demo-poison"

// PoisonBody is the body of a poison message.
const PoisonBody = "no consumer can process this"

// SetConsumerDelay sets the processing time of the consumers per message; 0 removes the delay.
func (l *Load) SetConsumerDelay(d time.Duration) { l.consumerDelay.Store(int64(d)) }

// Reset restores the configured rate, removes the consumer delay and resumes the consumers.
func (l *Load) Reset() {
	l.SetRate(l.cfg.Rate)
	l.SetConsumerDelay(0)
	l.PauseConsumers(false)
}

// SpeedChanged reports whether the send rate or the consumer delay differs from the configuration.
func (l *Load) SpeedChanged() bool { return l.Rate() != l.cfg.Rate || l.ConsumerDelay() != 0 }

// ConsumerDelay returns the time that a consumer takes for each message.
func (l *Load) ConsumerDelay() time.Duration { return time.Duration(l.consumerDelay.Load()) }

// Config returns the configuration of the load, with its defaults.
func (l *Load) Config() Config { return l.cfg }

// Queues returns the names of the configured queues. The caller must not modify the result.
func (l *Load) Queues() []string { return l.cfg.Queues }

// SendPoison sends one poison message, which should end up in the dead-letter queue. The ledger
// does not record it.
func (l *Load) SendPoison(ctx context.Context) error {
	l.mu.Lock()
	c := l.producers[0]
	l.mu.Unlock()
	if err := c.Wait(ctx); err != nil {
		return err
	}
	headers := map[string]string{PoisonHeader: "yes", runHeader: l.name}
	_, err := c.Send(ctx, "/queue/"+l.cfg.Queues[0], "text/plain", []byte(PoisonBody), headers)
	return err
}

// Nacks returns the number of times that consumers have rejected a poison message.
func (l *Load) Nacks() uint64 { return l.nacks.Load() }

// rejectPoison sends a NACK for a poison message. It returns false for any other message.
func (l *Load) rejectPoison(m *client.Message) bool {
	if m.Get(PoisonHeader) == "" {
		return false
	}
	err := m.Nack(l.ctx)
	if err == nil { // if the NACK fails, the broker redelivers anyway
		l.nacks.Add(1)
	}
	return true
}

// AddProducer starts another producer for the given queue. The producer stops together with the
// other producers. The ledger checks the order of its messages, so the queue must have at most one consumer.
func (l *Load) AddProducer(queue string) error {
	l.clientsMu.Lock()
	defer l.clientsMu.Unlock()
	return l.startProducer(l.sendCtx, queue, true) // the ledger checks the order
}

// AddConsumer starts another consumer for queue. It runs until the load is closed.
func (l *Load) AddConsumer(queue string) error {
	l.clientsMu.Lock()
	defer l.clientsMu.Unlock()
	return l.startConsumer(len(l.consumers), queue)
}

// HeartbeatMode says whether a client uses heartbeats.
type HeartbeatMode uint8

// Heartbeat modes.
const (
	WithoutHeartbeats HeartbeatMode = iota
	WithHeartbeats
)

// AddIdleClient connects a client that sends nothing. Like most client libraries, it reconnects only
// if its connection closes or its heartbeats time out. It runs until the load is closed.
func (l *Load) AddIdleClient(name string, heartbeats HeartbeatMode) error {
	cfg := client.Config{
		Name:      name,
		Addresses: l.cfg.Addresses,
		Login:     l.cfg.Login,
		Passcode:  l.cfg.Passcode,
		Secure:    l.cfg.TLS != nil,
		TLS:       l.cfg.TLS,
		Logger:    l.cfg.Logger,
	}
	if heartbeats == WithoutHeartbeats {
		cfg.HeartBeat = -1 // disables heartbeats
	}
	c, err := client.New(cfg)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.idle = append(l.idle, idleClient{name, c})
	return nil
}

// idleClient is a client that [Load.AddIdleClient] connected.
type idleClient struct {
	name string
	*client.Client
}

// IdleClients returns the address to which each idle client is connected, by client name. The
// address is empty while the client reconnects.
func (l *Load) IdleClients() map[string]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	servers := map[string]string{}
	for _, c := range l.idle {
		servers[c.name] = c.Server()
	}
	return servers
}

// SendAfter connects a new producer, calls the given function, and then sends one message in the
// background. The send starts even if all other producers are waiting for receipts. The new
// producer disconnects when its send has ended.
func (l *Load) SendAfter(ctx context.Context, do func() error) error {
	c, err := l.newClient(client.Config{Name: "late producer", Resend: true})
	if err != nil {
		return err
	}
	l.clientsMu.Lock() // waits for a running Drain
	l.mu.Lock()
	l.producers = append(l.producers, c) // after an error below, Load.Close closes c
	l.mu.Unlock()
	l.clientsMu.Unlock()
	if err := c.Wait(ctx); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	producer := l.ledger.AddProducer(l.cfg.Queues[0], false) // the ledger does not check the order
	l.prodWG.Go(func() {
		defer c.Close()
		l.sendMessage(l.sendCtx, c, producer, "/queue/"+l.cfg.Queues[0])
	})
	return nil
}

// PauseConsumers pauses or resumes all consumers. While they are paused, messages accumulate in the
// queues, except for those already prefetched.
func (l *Load) PauseConsumers(paused bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	wasPaused := l.resumed != nil
	if paused == wasPaused {
		return
	}
	if paused {
		l.resumed = make(chan struct{})
		return
	}
	close(l.resumed)
	l.resumed = nil
}

// PauseProducers makes the producers omit their sends for the duration d. It does not change the rate.
func (l *Load) PauseProducers(d time.Duration) { l.idleUntil.Store(time.Now().Add(d).UnixNano()) }

// ConsumersPaused reports whether [Load.PauseConsumers] has paused the consumers.
func (l *Load) ConsumersPaused() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.resumed != nil
}

// waitWhilePaused blocks while the consumers are paused. It returns false if the load is closed
// first.
func (l *Load) waitWhilePaused() bool {
	l.mu.Lock()
	resumed := l.resumed
	l.mu.Unlock()
	if resumed == nil {
		return true
	}
	select {
	case <-resumed:
		return true
	case <-l.ctx.Done():
		return false
	}
}
