package broker_test

import (
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
)

// warningLog collects the warnings of a broker.
type warningLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (w *warningLog) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(p)
}

func (w *warningLog) configure(c *broker.Config) {
	c.Logger = slog.New(slog.NewTextHandler(w, nil))
}

// after advances the time by d and returns the new warnings, without time and level.
func (w *warningLog) after(d time.Duration) (lines []string) {
	synctest.Sleep(d)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range regexp.MustCompile(`level=WARN msg=(.*)`).FindAllStringSubmatch(w.text.String(), -1) {
		lines = append(lines, m[1])
	}
	w.text.Reset()
	return lines
}

func TestDeadLetteringIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log warningLog
		b := brokertest.NewLog().Broker(t, log.configure, with(func(p *policy.Policy) {
			p.Redelivery = policy.Redelivery{Max: 1, Nack: policy.NackRedeliver}
		}))
		defer b.Close()
		c := attach(t, b)
		c.sess.Identity.SetClientName("pay-1")
		reject := func(queue string, n int) {
			sub := c.subscribe(t, queue, broker.Individual, 1)
			c.publish(t, queue, 1, n)
			for range 2 * n {
				require.NoError(t, c.sess.Nack(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "", ""))
			}
			synctest.Wait()
		}
		line := func(destination string, n int) string {
			const cause = "redelivery limit (1) exceeded; last failure: NACK from pay-1"
			return fmt.Sprintf(`"messages dead-lettered" destination=%s count=%d cause=%q`, destination, n, cause)
		}
		reject("a", 600)
		reject("b", 3)
		require.Equal(t, []string{line("/queue/a", 1)}, log.after(0))
		require.Equal(t, []string{line("/queue/a", 599), line("/queue/b", 3)}, log.after(10*time.Second))
		require.Empty(t, log.after(time.Minute))

		for i := range 50 {
			reject(fmt.Sprint("q", i), 1)
		}
		lines := log.after(10 * time.Second)
		require.Len(t, lines, 12)
		require.Equal(t, line(`"(other destinations)"`, 39), lines[11])
	})
}

func TestStalledConsumerIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log warningLog
		b := brokertest.NewLog().Broker(t, log.configure)
		defer b.Close()
		c := attach(t, b)
		c.sess.Identity.SetClientID("billing-7")
		c.sess.Identity.SetUser("", "10.0.0.7:4000", nil)
		sub := c.subscribe(t, "q", broker.Individual, 3)
		require.Empty(t, log.after(time.Minute), "an idle consumer is not stalled")

		c.publish(t, "q", 1, 20)
		c.next(t, 1) // never acknowledged
		for range 5 {
			require.Empty(t, log.after(21*time.Second), "a slow consumer is not stalled")
			require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: c.next(t, 1)[0].Tag}, "", ""))
			require.NoError(t, c.sess.Flush())
		}
		lines := log.after(4 * time.Minute)
		want := `"consumer stalled" destination=/queue/q client=billing-7 remote=10.0.0.7:4000 unacked=3 prefetch=3 stalled_for=30s`
		require.Equal(t, []string{want}, lines)
		require.Len(t, log.after(5*time.Minute), 1, "the warning is repeated")
	})
}

func TestStalledConsumerWarningsAreRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log warningLog
		b := brokertest.NewLog().Broker(t, log.configure)
		defer b.Close()
		for i := range 12 {
			c := attach(t, b)
			queue := fmt.Sprint("q", i)
			c.subscribe(t, queue, broker.Individual, 1)
			c.publish(t, queue, 1, 1)
		}
		require.Len(t, log.after(61*time.Second), 5)
		require.Len(t, log.after(time.Minute), 7)
	})
}

func TestIgnoredAcksAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log warningLog
		c := attach(t, brokertest.NewLog().Broker(t, log.configure))
		c.sess.Identity.SetClientName("pay-1")
		for range 20 {
			require.NoError(t, c.sess.IgnoreLateAck("", ""))
		}
		lines := log.after(time.Minute)
		require.Len(t, lines, 2)
		require.Contains(t, lines[0], `"acknowledgements ignored" client=pay-1 count=1 `)
		require.Contains(t, lines[1], "count=19 ")
	})
}
