package openwireserver_test

import (
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/openwire"
)

// seedScript builds a script for FuzzCommands.
type seedScript struct {
	script     []byte
	exceptions int // number of errors that the clients must receive

	client    byte // 0 or secondClient
	id        openwire.ConnectionID
	commandID int32
	sent      int64                  // number of messages
	tx        openwire.TransactionID // transaction of the following messages and acknowledgements
}

func (s *seedScript) step(action byte, argument ...byte) {
	s.script = append(s.script, s.client|action)
	s.script = append(s.script, argument...)
	s.script = append(s.script, stepSeparator...)
}

func (s *seedScript) write(action byte, cmd openwire.Command) {
	s.commandID++
	cmd.Base().CommandID = s.commandID
	s.step(action, openwire.Append(nil, cmd)[4:]...)
}

func (s *seedScript) request(cmd openwire.Command) {
	cmd.Base().ResponseRequired = true
	s.write(actionSend, cmd)
}

// refused sends a request that must fail.
func (s *seedScript) refused(cmd openwire.Command) {
	s.request(cmd)
	s.exceptions++
}

// use selects the client of the following steps.
func (s *seedScript) use(client byte) {
	s.client = client
	s.id.Value = "ID:a"
	if client == secondClient {
		s.id.Value = "ID:b"
	}
}

func (s *seedScript) negotiate(version int32, more ...primitive.Entry) {
	properties := append(primitive.Map{
		{Name: "MaxInactivityDuration", Value: int64(30000)},
		{Name: "ProviderName", Value: "ActiveMQ"},
		{Name: "ProviderVersion", Value: "5.17.2"},
	}, more...)
	s.write(actionSend, &openwire.WireFormatInfo{Version: version, Properties: primitive.AppendMapUTF8(nil, properties)})
}

func (s *seedScript) login(user string) *openwire.ConnectionInfo {
	return &openwire.ConnectionInfo{ConnectionID: s.id, ClientID: s.id.Value, UserName: user, Password: fuzzPasscode, FaultTolerant: true}
}

func (s *seedScript) connect() {
	s.negotiate(12)
	s.request(s.login("all"))
}

func (s *seedScript) reconnect() {
	s.negotiate(12)
	s.write(actionSend, &openwire.ConnectionControl{FaultTolerant: true})
	info := s.login("all")
	info.FailoverReconnect = true
	s.request(info)
}

func (s *seedScript) producerID() openwire.ProducerID {
	return openwire.ProducerID{ConnectionID: s.id.Value, SessionID: 1, Value: 1}
}

func (s *seedScript) consumerID(n int64) openwire.ConsumerID {
	return openwire.ConsumerID{ConnectionID: s.id.Value, SessionID: 1, Value: n}
}

func (s *seedScript) consumer(n int64, from openwire.Destination) *openwire.ConsumerInfo {
	return &openwire.ConsumerInfo{ConsumerID: s.consumerID(n), Destination: from, PrefetchSize: 1000}
}

func (s *seedScript) message(to openwire.Destination, properties ...primitive.Entry) *openwire.Message {
	s.sent++
	m := &openwire.Message{
		Kind:          openwire.ActiveMQTextMessage,
		ProducerID:    s.producerID(),
		MessageID:     openwire.MessageID{ProducerID: s.producerID(), ProducerSequenceID: s.sent},
		Destination:   to,
		TransactionID: s.tx,
		Persistent:    true,
		Priority:      4,
		Content:       content("x"),
	}
	if len(properties) > 0 {
		m.Properties = primitive.AppendMapUTF8(nil, properties)
	}
	return m
}

func (s *seedScript) send(to openwire.Destination, count int) {
	for range count {
		s.request(s.message(to))
	}
}

// ack returns an acknowledgement of consumer 1 for a range of the client's deliveries, which count from 1.
func (s *seedScript) ack(kind int8, first, last int64) *openwire.MessageAck {
	return &openwire.MessageAck{
		ConsumerID:     s.consumerID(1),
		TransactionID:  s.tx,
		AckType:        kind,
		FirstMessageID: openwire.MessageID{BrokerSequenceID: first},
		LastMessageID:  openwire.MessageID{BrokerSequenceID: last},
		MessageCount:   int32(last - first + 1),
	}
}

func (s *seedScript) begin(tx openwire.TransactionID) {
	s.tx = tx
	s.request(s.operation(0))
}

func (s *seedScript) local(n int64) openwire.TransactionID {
	return openwire.TransactionID{Kind: openwire.LocalTransactionID, ConnectionID: s.id, Value: n}
}

func (s *seedScript) operation(operation int8) *openwire.TransactionInfo {
	return &openwire.TransactionInfo{ConnectionID: s.id, TransactionID: s.tx, Operation: operation}
}

// seedScripts returns conversations that use all types of commands, by name.
func seedScripts() map[string]*seedScript {
	const forget = 6
	const redelivered = 3
	q := queue("q")
	scripts := map[string]*seedScript{}
	add := func(name string, build func(*seedScript)) {
		s := &seedScript{}
		s.use(0)
		build(s)
		scripts[name] = s
	}

	add("before the login", func(s *seedScript) {
		s.negotiate(12)
		s.write(actionSend, &openwire.KeepAliveInfo{})
		s.write(actionSend, &openwire.Response{})
		s.write(actionSend, &openwire.ShutdownInfo{})
		commands := []openwire.Command{s.message(q), s.consumer(1, q), s.operation(recovery), &openwire.DestinationInfo{Destination: q}}
		for _, cmd := range commands {
			s.negotiate(12)
			s.request(cmd)
		}
	})
	add("wrong passcode", func(s *seedScript) {
		s.negotiate(12)
		info := s.login("all")
		info.Password = "wrong"
		s.write(actionSend, info)
		s.exceptions++
		s.write(actionSend, s.message(q))
		s.step(actionWait, 20)
	})
	add("logout and second login", func(s *seedScript) {
		s.connect()
		s.request(s.consumer(1, q))
		s.send(q, 1)
		s.begin(s.local(1))
		s.request(&openwire.RemoveInfo{ObjectID: &s.id})
		s.refused(s.message(q))
		s.refused(s.ack(standard, 1, 1))
		s.refused(s.operation(onePhase))
		s.request(s.operation(rollback))
		s.tx = openwire.TransactionID{}
		s.request(s.login("q"))
		s.request(s.consumer(1, q))
		s.refused(s.message(queue("r")))
		s.write(actionSend, &openwire.ShutdownInfo{})
	})
	add("acknowledgements", func(s *seedScript) {
		s.connect()
		s.request(&openwire.SessionInfo{})
		s.send(q, 5)
		s.request(s.consumer(1, q))
		s.request(s.ack(delivered, 1, 2))
		s.request(s.ack(redelivered, 1, 2))
		s.request(s.ack(standard, 1, 2))
		s.request(s.ack(individual, 3, 3))
		s.request(s.ack(expired, 4, 4))
		rejection := s.ack(poison, 5, 5)
		exhausted("Delivery[7]", 6)(rejection)
		s.request(rejection)
		s.request(&openwire.RemoveInfo{ObjectID: &openwire.SessionID{ConnectionID: s.id.Value, Value: 1}})
	})
	add("pulls and a browser", func(s *seedScript) {
		s.connect()
		s.send(q, 1)
		browser := s.consumer(1, q)
		browser.Browser = true
		s.request(browser)
		s.request(s.ack(standard, 1, 1))
		puller := s.consumer(2, q)
		puller.PrefetchSize = 0
		s.request(puller)
		for _, timeout := range []int64{0, -1, 500} {
			s.write(actionSend, &openwire.MessagePull{ConsumerID: puller.ConsumerID, Destination: q, Timeout: timeout})
		}
		s.step(actionWait, 4)
		s.write(actionSend, &openwire.ConsumerControl{ConsumerID: puller.ConsumerID, Prefetch: 5})
		s.request(&openwire.RemoveInfo{ObjectID: &puller.ConsumerID, LastDeliveredSequenceID: -1})
	})
	add("producer window and large messages", func(s *seedScript) {
		s.connect()
		s.request(s.consumer(1, q))
		s.request(&openwire.ProducerInfo{ProducerID: s.producerID(), Destination: q, WindowSize: 1000})
		s.write(actionSend, s.message(q))
		s.write(actionSendLarge, s.message(q))
		s.write(actionSendTooLong, s.message(q))
		s.exceptions++
		s.request(&openwire.RemoveInfo{ObjectID: new(s.producerID())})
		s.write(actionSendPart, s.message(q))
	})
	add("full queue", func(s *seedScript) {
		s.connect()
		s.request(&openwire.ProducerInfo{ProducerID: s.producerID(), WindowSize: 1000})
		s.send(queue("full"), 1)
		s.write(actionSend, s.message(queue("full")))
		s.step(actionWait, 8)
		s.begin(s.local(1))
		s.send(queue("full"), 1)
		s.write(actionSend, s.operation(onePhase))
		s.step(actionWait, 8)
		s.exceptions += 2
	})
	add("silent client", func(s *seedScript) {
		s.connect()
		s.send(q, 1)
		s.request(s.consumer(1, q))
		s.step(actionWait, 255)
	})
	add("scheduler management", func(s *seedScript) {
		s.connect()
		s.request(s.consumer(1, q))
		s.request(s.message(q, primitive.Entry{Name: "AMQ_SCHEDULED_DELAY", Value: int64(500)}))
		for _, action := range []string{"BROWSE", "REMOVEALL"} {
			m := s.message(topic("ActiveMQ.Scheduler.Management"), primitive.Entry{Name: "AMQ_SCHEDULER_ACTION", Value: action})
			m.ReplyTo = q
			s.request(m)
		}
	})
	add("message types and fields", func(s *seedScript) {
		s.negotiate(10)
		s.request(s.login("all"))
		selective := s.consumer(1, queue(">"))
		selective.Selector = "n > 0 OR JMSType LIKE 't%'"
		s.request(selective)
		fields := s.message(queue("q,topic://t"), primitive.Entry{Name: "n", Value: int32(1)})
		fields.GroupID = new("g")
		fields.CorrelationID = new("c")
		fields.JmsType = new("t")
		fields.ReplyTo = q
		fields.Timestamp = 1
		fields.Expiration = 1000
		s.request(fields)
		mapped := s.message(q)
		mapped.Kind = openwire.ActiveMQMapMessage
		mapped.Content = fields.Properties
		mapped.Persistent = false
		s.request(mapped)
		compressed := s.message(q)
		compressed.Kind = openwire.ActiveMQBytesMessage
		compressed.Compressed = true
		compressed.Content = deflate([]byte{0, 0, 0, 1}, []byte("x"))
		s.request(compressed)
		s.request(s.message(q, primitive.Entry{Name: "AMQ_SCHEDULED_DELAY", Value: int64(500)}))
		s.step(actionWait, 8)
	})
	add("topics", func(s *seedScript) {
		s.connect()
		durable := s.consumer(1, topic("t"))
		durable.SubscriptionName = new("d")
		s.request(durable)
		s.request(s.consumer(2, topic(">")))
		s.request(s.consumer(3, queue("Consumer.c.VirtualTopic.v")))
		s.send(topic("t"), 1)
		s.send(topic("VirtualTopic.v"), 1)
		s.request(&openwire.RemoveInfo{ObjectID: &durable.ConsumerID})
		s.request(&openwire.RemoveSubscriptionInfo{ConnectionID: s.id, ClientID: s.id.Value, SubscriptionName: "d"})
		s.request(&openwire.DestinationInfo{Destination: q})
		s.request(&openwire.DestinationInfo{Destination: q, OperationType: 1})
	})
	add("temporary destinations", func(s *seedScript) {
		reply := openwire.Destination{Kind: openwire.ActiveMQTempQueue, PhysicalName: "ID:a:1"}
		s.connect()
		s.request(&openwire.DestinationInfo{Destination: reply})
		s.request(&openwire.DestinationInfo{Destination: openwire.Destination{Kind: openwire.ActiveMQTempTopic, PhysicalName: "ID:a:2"}})
		s.request(s.consumer(1, reply))
		s.use(secondClient)
		s.connect()
		tracker := s.consumer(1, topic("ActiveMQ.Advisory.TempQueue,ActiveMQ.Advisory.TempTopic"))
		tracker.ConsumerID.SessionID = -1
		s.request(tracker)
		s.send(reply, 2)
		s.use(0)
		s.request(s.ack(standard, 1, 1))
		s.request(&openwire.DestinationInfo{Destination: reply, OperationType: 1})
		s.step(actionClose)
		s.use(secondClient)
		s.request(&openwire.RemoveInfo{ObjectID: &tracker.ConsumerID})
	})
	add("local transactions", func(s *seedScript) {
		s.connect()
		s.send(q, 2)
		s.request(s.consumer(1, q))
		for n, operation := range []int8{rollback, onePhase} {
			s.begin(s.local(int64(n)))
			s.request(s.ack(standard, 1, 2))
			s.send(queue("r"), 1)
			s.request(s.operation(operation))
		}
		s.begin(s.local(2))
		s.write(actionSendLarge, s.message(q))
	})
	add("XA in one phase", func(s *seedScript) {
		s.connect()
		for n, operation := range []int8{onePhase, rollback} {
			s.begin(xid(int32(n)))
			s.send(q, 1)
			s.request(s.operation(end))
			s.request(s.operation(operation))
		}
	})
	for name, operation := range map[string]int8{"commit": commit, "rollback": rollback, "forget": forget} {
		add("XA recovery with "+name, func(s *seedScript) {
			s.connect()
			s.send(q, 1)
			s.request(s.consumer(1, q))
			s.begin(branch)
			s.request(s.ack(standard, 1, 1))
			s.send(queue("r"), 1)
			s.request(s.operation(end))
			s.request(s.operation(prepare))
			s.use(secondClient)
			s.connect()
			s.request(s.operation(recovery))
			s.request(s.operation(operation))
		})
	}
	add("replay of a local transaction", func(s *seedScript) {
		s.connect()
		s.send(q, 2)
		s.request(s.consumer(1, q))
		s.step(actionFailOver)
		s.reconnect()
		s.request(s.consumer(1, q))
		s.begin(s.local(1))
		s.send(queue("r"), 1)
		s.commandID++ // the replay omits an acknowledgement
		s.refused(s.operation(onePhase))
		s.begin(s.local(2))
		s.request(s.ack(standard, 1, 2))
		s.refused(s.operation(onePhase))
	})
	add("replay of an XA transaction", func(s *seedScript) {
		s.connect()
		for range 2 {
			s.sent = 0
			s.begin(branch)
			s.send(q, 1)
			s.request(s.operation(end))
			s.request(s.operation(prepare))
			s.step(actionClose)
			s.reconnect()
		}
		s.request(s.operation(commit))
	})
	add("duplicates after a reconnect", func(s *seedScript) {
		s.connect()
		s.send(q, 2)
		s.request(s.consumer(1, q))
		s.step(actionClose)
		s.reconnect()
		s.request(s.consumer(1, q))
		s.step(actionWait, 8)
		duplicate := s.ack(poison, 3, 3)
		suppress(duplicate)
		s.request(duplicate)
		s.step(actionWait, 8)
		s.request(s.ack(standard, 1, 4))
		s.sent = 1
		s.send(q, 1)
	})
	add("shovel and advisories", func(s *seedScript) {
		s.negotiate(12, primitive.Entry{Name: openwire.ShovelProperty, Value: true})
		s.request(s.login("all"))
		s.request(s.consumer(1, q))
		s.request(s.consumer(2, topic("ActiveMQ.Advisory.Queue")))
		m := s.message(q)
		m.MessageID = openwire.ShovelMessageID(openwire.ShovelKeyPrefix+"1", "ID:x:1:1:1")
		s.request(m)
	})
	return scripts
}
