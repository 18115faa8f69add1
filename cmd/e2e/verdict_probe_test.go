package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-stomp/stomp/v3/frame"

	"baton/node/pkg/sleep"
)

const (
	roundTripInterval = 500 * time.Millisecond
	// roundTripTimeout limits a round trip. A client without a round trip in this time is not served.
	roundTripTimeout = 3 * time.Second
)

// A serviceProbe measures whether a cluster serves clients. It uses neither Baton's client nor the
// admin API. It tries all nodes at once, so it does not need to know the leader.
type serviceProbe struct {
	interval time.Duration // pause after each round trip and each failed session

	mu         sync.Mutex
	roundTrips []time.Time // ends of the round trips, oldest first
}

// startServiceProbe probes the STOMP addresses until the test ends.
func startServiceProbe(t *testing.T, addresses []string, interval time.Duration) *serviceProbe {
	p := &serviceProbe{interval: interval}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, address := range addresses {
		running.Go(func() {
			for sleep.For(t.Context(), p.interval) {
				_ = p.runSession(t.Context(), address) // served reports the missing round trips
			}
		})
	}
	return p
}

// served reports whether a message was recently confirmed and delivered.
func (p *serviceProbe) served() bool {
	return p.servedSince(time.Now().Add(-roundTripTimeout))
}

func (p *serviceProbe) servedSince(since time.Time) bool {
	times := p.times()
	return len(times) > 0 && times[len(times)-1].After(since)
}

// times returns the ends of all round trips, oldest first. The caller must not modify them.
func (p *serviceProbe) times() []time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.roundTrips
}

// runSession sends persistent messages to itself over one connection, until an error occurs.
func (p *serviceProbe) runSession(ctx context.Context, address string) error {
	conn, err := net.DialTimeout("tcp", address, roundTripTimeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	reader := frame.NewReader(conn)
	writer := frame.NewWriter(conn)
	exchange := func(request *frame.Frame, responses ...string) error {
		err := conn.SetDeadline(time.Now().Add(roundTripTimeout))
		if err != nil {
			return err
		}
		err = writer.Write(request)
		if err != nil {
			return err
		}
		return readFrames(reader, responses)
	}

	// Each session has its own queue, because the broker may not know that the previous one has ended.
	queue := "/queue/probe." + rand.Text()
	err = exchange(frame.New(frame.CONNECT, "accept-version", "1.2", "host", "localhost"), frame.CONNECTED)
	if err != nil {
		return err
	}
	err = exchange(frame.New(frame.SUBSCRIBE, "id", "1", "destination", queue))
	if err != nil {
		return err
	}
	for {
		send := frame.New(frame.SEND, "destination", queue, "persistent", "true", "receipt", "1")
		err = exchange(send, frame.RECEIPT, frame.MESSAGE)
		if err != nil {
			return err
		}
		p.mu.Lock()
		p.roundTrips = append(p.roundTrips, time.Now())
		p.mu.Unlock()
		if !sleep.For(ctx, p.interval) {
			return ctx.Err()
		}
	}
}

// readFrames reads one frame for each of the commands, in any order. Any other frame is an error.
func readFrames(reader *frame.Reader, commands []string) error {
	for len(commands) > 0 {
		f, err := reader.Read()
		if err != nil {
			return err
		}
		if f == nil { // a heartbeat
			continue
		}
		i := slices.Index(commands, f.Command)
		if i < 0 {
			return fmt.Errorf("unexpected %s frame", f.Command)
		}
		commands = slices.Delete(commands, i, i+1)
	}
	return nil
}
