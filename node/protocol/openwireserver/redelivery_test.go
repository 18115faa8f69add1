package openwireserver_test

import (
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

func suppress(a *openwire.MessageAck) {
	a.PoisonCause.Message = "Suppressing duplicate delivery on connection, consumer ID:x"
}

// failoverClient keeps the Java client's record of deliveries while leaders change. It needs a
// synctest bubble. The broker allows one redelivery.
type failoverClient struct {
	*client
	log     *brokertest.Log
	broker  *broker.Broker
	server  *connector.Server
	address string
	audit   map[string]bool
}

func newFailoverClient(t *testing.T) *failoverClient {
	f := &failoverClient{log: brokertest.NewLog(), audit: map[string]bool{}}
	f.lead(t, func(x *openwire.ConnectionInfo) { x.ClientID = x.ConnectionID.Value + "-client" })
	return f
}

// lead starts a leader and connects to it.
func (f *failoverClient) lead(t testing.TB, change func(*openwire.ConnectionInfo)) {
	f.server, f.address = serve(t, f.log, func(cfg *connector.Config, _ *connector.Listener) {
		cfg.Broker = f.log.Broker(t, f.log.KeepMarks, func(c *broker.Config) {
			c.Policies = brokertest.Policies(func(p *policy.Policy) { p.Redelivery.Max = 1 })
		})
		f.broker = cfg.Broker
	})
	f.connect(t, change)
}

func (f *failoverClient) connect(t testing.TB, change func(*openwire.ConnectionInfo)) {
	f.client = dialRaw(t, f.address)
	f.negotiateWireFormat("5.17.2")
	info := &openwire.ConnectionInfo{ConnectionID: f.id}
	change(info)
	f.id = info.ConnectionID
	f.mustRequest(info)
}

func (f *failoverClient) failOver() {
	f.server.Close("failover")
	synctest.Wait()
	f.broker.Close()
	f.lead(f.t, asReconnect(f.client))
}

// receive returns the next deliveries that pass the duplicate check, and suppresses the others.
func (f *failoverClient) receive(co *consumer, texts ...string) (all []*openwire.MessageDispatch) {
	f.t.Helper()
	for len(all) < len(texts) {
		d := co.dispatched()
		id := d.Message.MessageID
		key := fmt.Sprint(id.ProducerID, id.ProducerSequenceID)
		if f.audit[key] {
			co.ack(poison, d, d, suppress)
			continue
		}
		f.audit[key] = true
		require.Equal(f.t, texts[len(all)], string(d.Message.Content[4:]))
		all = append(all, d)
	}
	return all
}

func numbers(n int) (texts []string) {
	for i := range n {
		texts = append(texts, strconv.Itoa(i))
	}
	return texts
}

// The client's record covers a part of the backlog. The messages after that part must not
// overtake it, whatever the consumer's acknowledgement pattern is.
func TestSuppressedMessagesKeepTheirOrder(t *testing.T) {
	for _, x := range []struct {
		name       string
		batch      int
		transacted bool
		work       time.Duration
	}{
		{"auto", 1, false, 0}, {"slow consumer", 1, false, time.Second}, {"longer than the probe period", 1, false, 400 * time.Millisecond},
		{"client batch", 8, false, 0}, {"transacted", 1, true, 0}, {"transacted batch", 8, true, 0},
	} {
		for _, from := range []string{"queue", "composite", "durable"} {
			for _, rolledBack := range batontest.Sample([]int{0, 3, 29}, 2) {
				memnet.Run(t, fmt.Sprint(x.name, "/", from, "/", rolledBack), func(t *testing.T) {
					f := newFailoverClient(t)
					texts := numbers(64)
					to := queue("q")
					source := queue("q")
					var subscription *string
					switch from {
					case "composite":
						source = queue("q,other")
					case "durable":
						to, source, subscription = topic("t"), topic("t"), new("d")
					}
					options := func(i *openwire.ConsumerInfo) {
						i.PrefetchSize, i.SubscriptionName = 32, subscription
					}
					co := f.consume(source, options)
					for i, text := range texts {
						m := f.message(to, text)
						m.GroupID = new(strconv.Itoa(i % 3))
						f.mustRequest(m)
					}
					old := f.receive(co, texts[:32]...)
					for _, d := range old[:rolledBack] { // the client removes some discarded messages from its record
						delete(f.audit, fmt.Sprint(d.Message.MessageID.ProducerID, d.Message.MessageID.ProducerSequenceID))
					}
					f.failOver()
					co = f.consume(source, options)
					for i := 0; i < len(texts); i += x.batch {
						got := f.receive(co, texts[i:i+x.batch]...)
						if i < len(old) {
							require.Equal(t, old[i].Message.MessageID.String(), got[0].Message.MessageID.String())
						}
						require.Equal(t, i < 3 && from != "durable", got[0].Message.GroupFirstForConsumer, "only queues have groups")
						if i < len(old) {
							require.EqualValues(t, 1, got[0].RedeliveryCounter, "it may be a duplicate")
						}
						synctest.Sleep(x.work)
						var tx openwire.TransactionID
						if x.transacted {
							tx = begin(f.client, int64(i))
						}
						co.ack(standard, got[0], got[x.batch-1], inTransaction(tx, int32(x.batch)))
						if x.transacted {
							require.IsType(t, &openwire.Response{}, finish(f.client, tx, onePhase))
						}
					}
					f.failOver()
					f.consume(source, options)
					f.consume(queue("DLQ.suppressed,DLQ"), nil)
					f.wantNoFrames()
				})
			}
		}
	}
}

func TestProbingModeEnds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := newFailoverClient(t)
		f.send(queue("q"), numbers(40)...)
		f.failOver()
		co := f.consume(queue("q"), nil)
		for _, text := range numbers(25) {
			d := co.want(text)[0]
			f.wantNoFrames()
			synctest.Sleep(400 * time.Millisecond)
			co.ack(standard, d, d, nil)
		}
		start := time.Now()
		co.want(numbers(40)[25:]...)
		require.Zero(t, time.Since(start))
	})
}

// A new leader flags the messages that its predecessor has delivered, and no others, whether or not they have an alias.
func TestFailoverFlagsOnlyDeliveredMessages(t *testing.T) {
	for _, transacted := range []bool{false, true} {
		memnet.Test(t, func(t *testing.T) {
			f := newFailoverClient(t)
			f.send(queue("q"), "1", "2", "3", "4")
			f.consume(queue("q"), func(i *openwire.ConsumerInfo) { i.PrefetchSize = 2 }).want("1", "2")
			synctest.Sleep(2 * time.Second) // the mark falls back to the last delivery
			f.failOver()
			co := f.consume(queue("q"), nil)
			require.EqualValues(t, 1, f.receive(co, "1")[0].RedeliveryCounter)
			if transacted {
				begin(f.client, 1)
			}
			got := f.receive(co, "2", "3", "4")
			require.EqualValues(t, 1, got[0].RedeliveryCounter)
			require.Zero(t, got[1].RedeliveryCounter)
			require.Zero(t, got[2].RedeliveryCounter)
		})
	}
}

// A client restores its consumers before its transactions. Its consumers must not withhold a message, because the
// broker would then disconnect a client that may be closing.
func TestRestoredTransactionLeadsToAliases(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := newFailoverClient(t)
		f.send(queue("q"), "1", "2")
		old := f.receive(f.consume(queue("q"), nil), "1", "2")
		f.failOver()
		co := f.consume(queue("q"), nil)
		synctest.Sleep(10 * time.Millisecond)
		begin(f.client, 1)
		for i, text := range []string{"1", "2"} {
			d := co.want(text)[0]
			require.NotEqual(t, old[i].Message.MessageID.ProducerID, d.Message.MessageID.ProducerID)
			tx := begin(f.client, int64(2+i))
			co.ack(individual, nil, d, inTransaction(tx, 1))
			require.IsType(t, &openwire.Response{}, finish(f.client, tx, onePhase))
		}
		require.Zero(t, f.log.Depth("q"))
	})
}

// A transacted consumer can withhold a message although it no longer has a copy. The message must
// be neither committed nor left unacknowledged with that consumer.
func TestWithheldProbeIsRedelivered(t *testing.T) {
	for _, kind := range []int8{delivered, individual} {
		memnet.Test(t, func(t *testing.T) {
			f := newFailoverClient(t)
			f.send(queue("q"), "1", "2")
			f.failOver()
			co := f.consume(queue("q"), nil)
			ack := &openwire.MessageAck{
				ConsumerID:    co.info.ConsumerID,
				AckType:       kind,
				MessageCount:  1,
				LastMessageID: f.receive(co, "1")[0].Message.MessageID,
			}
			if kind == individual {
				ack.TransactionID = begin(f.client, 1)
			}
			f.write(ack)
			f.wantClosed()

			f.connect(t, asReconnect(f.client))
			co = f.consume(queue("q"), nil)
			for i, d := range co.want("1", "2") {
				require.NotEqual(t, ack.LastMessageID.ProducerID, d.Message.MessageID.ProducerID)
				tx := begin(f.client, int64(2+i))
				co.ack(individual, nil, d, inTransaction(tx, 1))
				require.IsType(t, &openwire.Response{}, finish(f.client, tx, onePhase))
			}
			require.Zero(t, f.log.Depth("q"))
		})
	}
}

func TestSuppressedDuplicatesDoNotCountAsAttempts(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := newFailoverClient(t)
		f.send(queue("q"), "1")
		f.receive(f.consume(queue("q"), nil), "1")
		for range 10 {
			f.failOver()
			require.EqualValues(t, 1, f.receive(f.consume(queue("q"), nil), "1")[0].RedeliveryCounter)
		}
		require.Equal(t, 1, f.log.Depth("q"))
		require.Zero(t, f.log.Depth("DLQ")+f.log.Depth("DLQ.suppressed"))
	})
}

// exhausted gives a poison acknowledgement the cause of an exhausted redelivery policy.
func exhausted(stage string, limit int) func(*openwire.MessageAck) {
	return func(a *openwire.MessageAck) {
		a.PoisonCause.Message = fmt.Sprintf(
			"%s exceeds redelivery policy limit:RedeliveryPolicy {destination = null, maximumRedeliveries = %d, preDispatchCheck = true}",
			stage, limit)
	}
}

// JMSRedelivered needs a counter of 1, which costs one attempt of the client's policy.
func TestRedeliveredFlagDoesNotCountAsAttempt(t *testing.T) {
	// Each function leaves a message in q that has the redelivered flag and a count of 0.
	for origin, prepare := range map[string]func(*failoverClient){
		"suppressed as a duplicate": func(f *failoverClient) {
			f.send(queue("q"), "1")
			f.receive(f.consume(queue("q"), nil), "1")
			f.failOver()
		},
		"moved from another queue": func(f *failoverClient) {
			f.send(queue("old"), "1")
			co := f.consume(queue("old"), nil)
			co.closeConsumer(co.want("1")[0].Message.MessageID.BrokerSequenceID)
			_, err := f.broker.Admin().Move(f.t.Context(), "old", "q", nil, nil)
			require.NoError(f.t, err)
		},
		"prefetched by a lost connection": func(f *failoverClient) {
			f.send(queue("q"), "0", "1")
			f.consume(queue("q"), nil).want("0", "1")
			f.nc.Close()
			synctest.Wait()
			f.connect(f.t, func(x *openwire.ConnectionInfo) { x.ClientID = "other" })
			co := f.consume(queue("q"), func(i *openwire.ConsumerInfo) { i.PrefetchSize = 2 })
			d := co.want("0", "1")[0]
			co.ack(individual, nil, d, nil)
			co.closeConsumer(d.Message.MessageID.BrokerSequenceID)
		},
	} {
		for name, x := range map[string]struct {
			stage   string
			limit   int
			counter int32 // of the additional delivery; -1 for none
		}{
			"rejected before the first attempt":         {"listener dispatch[1] to ID:x", 0, 0},
			"rejected by client 5.14 before an attempt": {"dispatch to ID:x", 0, 0},
			"rejected after one of two attempts":        {"Delivery[2]", 1, 1},
			"rejected after the only allowed attempt":   {"Delivery[2]", 0, -1},
		} {
			memnet.Run(t, origin+"/"+name, func(t *testing.T) {
				f := newFailoverClient(t)
				prepare(f)
				co := f.consume(queue("q"), nil)
				d := f.receive(co, "1")[0]
				require.EqualValues(t, 1, d.RedeliveryCounter)
				co.ack(poison, nil, d, exhausted(x.stage, x.limit))
				if x.counter >= 0 {
					synctest.Wait()
					require.Zero(t, f.log.Depth("DLQ"), "dead-lettered one attempt early")
					d = f.receive(co, "1")[0]
					require.Equal(t, x.counter, d.RedeliveryCounter)
					co.ack(poison, nil, d, exhausted(x.stage, x.limit))
				}
				synctest.Wait()
				require.Equal(t, 1, f.log.Depth("DLQ"))
			})
		}
	}
}

// A delivery that the application left unacknowledged counts as an attempt.
func TestFailedDeliveryCountsAsAttempt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := newFailoverClient(t)
		f.send(queue("q"), "1")
		co := f.consume(queue("q"), nil)
		co.closeConsumer(co.want("1")[0].Message.MessageID.BrokerSequenceID)
		co = f.consume(queue("q"), nil)
		co.ack(poison, nil, co.want("1")[0], exhausted("Dispatch[1] to ID:x", 0))
		synctest.Wait()
		require.Equal(t, 1, f.log.Depth("DLQ"))
	})
}

// Messages with one ID, such as the dead letters of a composite send, are suppressed without
// any failover.
func TestCopiesWithSameIDAreDelivered(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := newFailoverClient(t)
		m := f.message(queue("q"), "copy")
		for range 4 {
			f.mustRequest(m)
		}
		co := f.consume(queue("q"), nil)
		for _, d := range f.receive(co, "copy", "copy", "copy", "copy") {
			require.Equal(t, m.MessageID.String(), d.Message.MessageID.String())
			co.ack(individual, nil, d, nil)
		}
		require.Zero(t, f.log.Depth("q"))
	})
}

// The client receives 1 and 2 under aliases from the second leader, and acknowledges to the third.
func TestAliasesAcrossTwoFailovers(t *testing.T) {
	idle := func(i *openwire.ConsumerInfo) { i.PrefetchSize = 0 }
	xa := func(f *failoverClient, co *consumer, got []*openwire.MessageDispatch) openwire.Command {
		f.write(&openwire.TransactionInfo{TransactionID: branch})
		co.ack(standard, got[0], got[1], inTransaction(branch, 2))
		finish(f.client, branch, end)
		return finish(f.client, branch, prepare)
	}
	for name, x := range map[string]struct {
		run  func(*testing.T, *failoverClient, *consumer, []*openwire.MessageDispatch)
		left []string
	}{
		"late acknowledgement": {func(_ *testing.T, f *failoverClient, _ *consumer, got []*openwire.MessageDispatch) {
			f.failOver()
			f.consume(queue("q"), idle).ack(individual, nil, got[1], nil)
		}, []string{"1", "2", "3"}},
		"range acknowledgement": {func(_ *testing.T, f *failoverClient, co *consumer, got []*openwire.MessageDispatch) {
			co.ack(standard, got[0], got[1], nil)
		}, []string{"3"}},
		"stale range acknowledgement": {func(t *testing.T, f *failoverClient, _ *consumer, got []*openwire.MessageDispatch) {
			f.failOver()
			co := f.consume(queue("q"), nil)
			f.receive(co, "1", "2", "3")
			tx := begin(f.client, 1)
			co.ack(standard, got[0], got[1], inTransaction(tx, 2))
			require.IsType(t, &openwire.ExceptionResponse{}, finish(f.client, tx, onePhase))
		}, []string{"1", "2", "3"}},
		"prepared XA transaction": {func(t *testing.T, f *failoverClient, co *consumer, got []*openwire.MessageDispatch) {
			require.IsType(t, &openwire.IntegerResponse{}, xa(f, co, got))
			f.failOver()
			f.receive(f.consume(queue("q"), nil), "3")
			require.IsType(t, &openwire.IntegerResponse{}, finish(f.client, branch, commit))
		}, []string{"3"}},
		"stale acknowledgement in an XA transaction": {func(t *testing.T, f *failoverClient, _ *consumer, got []*openwire.MessageDispatch) {
			f.failOver()
			co := f.consume(queue("q"), nil)
			f.receive(co, "1", "2", "3")
			require.IsType(t, &openwire.ExceptionResponse{}, xa(f, co, got))
		}, []string{"1", "2", "3"}},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			f := newFailoverClient(t)
			f.send(queue("q"), "1", "2", "3")
			f.receive(f.consume(queue("q"), nil), "1", "2", "3")
			synctest.Sleep(time.Second) // broker sequences come from the clock
			f.failOver()
			co := f.consume(queue("q"), nil)
			x.run(t, f, co, f.receive(co, "1", "2", "3"))
			f.failOver()
			require.Equal(t, len(x.left), f.log.Depth("q"))
			f.receive(f.consume(queue("q"), nil), x.left...)
		})
	}
}

// A busy listener checks for duplicates only after its job. The backlog would overtake a probe that it suppresses then.
func TestBusyListenerKeepsTheOrder(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := newFailoverClient(t)
		texts := numbers(5)
		f.send(queue("q"), texts...)
		f.receive(f.consume(queue("q"), nil), texts...)
		f.failOver()
		co := f.consume(queue("q"), func(x *openwire.ConsumerInfo) { x.PrefetchSize = 0 })
		f.write(&openwire.ConsumerControl{ConsumerID: co.info.ConsumerID, Prefetch: 1000})
		synctest.Sleep(5 * time.Second)
		f.receive(co, texts...)
	})
}
