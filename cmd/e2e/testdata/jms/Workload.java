import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import javax.jms.Connection;
import javax.jms.Destination;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Session;
import javax.jms.Topic;
import javax.jms.XASession;
import javax.transaction.xa.XAException;
import javax.transaction.xa.XAResource;
import javax.transaction.xa.Xid;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.ActiveMQXAConnectionFactory;
import org.apache.activemq.command.ActiveMQMessage;
import org.apache.activemq.command.ActiveMQQueue;
import org.apache.activemq.command.ActiveMQTopic;

/**
 * A random workload: java Workload URI STOMP SEED KILLS. It requests KILLS failovers as Programs
 * does, prints figures for each lane, and exits with 1 if a check fails. The seed fixes settings
 * and random choices, but not the timing.
 */
public class Workload extends Programs {
    enum Style { AUTO, DUPS_OK, CLIENT, TRANSACTED_LISTENER, TRANSACTED_RECEIVER, XA }

    /** QUEUE and DURABLE have one consumer and a total order. GROUPS has an order per group. */
    enum Kind { QUEUE, DURABLE, GROUPS, COMPETING }

    static final int BACKLOG = 300, GROUP_COUNT = 5, BATCH_MAX = 8;
    static final double FAILURE_RATE = 0.02;
    static final Set<String> faults = ConcurrentHashMap.newKeySet();
    static final List<Lane> lanes = new ArrayList<>();
    static Random seeds;

    public static void main(String[] args) throws Exception {
        broker = args[0];
        stomp = args[1];
        seeds = new Random(Long.parseLong(args[2]));
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        new Lane("transacted", Kind.COMPETING, false, Style.TRANSACTED_RECEIVER, Style.TRANSACTED_RECEIVER, Style.TRANSACTED_LISTENER);
        new Lane("xa", Kind.COMPETING, false, Style.XA, Style.XA);
        new Lane("listeners", Kind.COMPETING, true, Style.AUTO, Style.CLIENT, Style.DUPS_OK);
        new Lane("groups", Kind.GROUPS, false, Style.AUTO, Style.AUTO);
        new Lane("auto", Kind.QUEUE, true, Style.AUTO);
        new Lane("batches", Kind.QUEUE, false, Style.TRANSACTED_LISTENER);
        new Lane("durable-client", Kind.DURABLE, false, Style.CLIENT);
        new Lane("durable-dups-ok", Kind.DURABLE, false, Style.DUPS_OK);
        for (int kills = Integer.parseInt(args[3]); kills > 0; kills--) {
            Thread.sleep(500 + seeds.nextInt(2500));
            failOver();
        }
        // The producers continue, so that listeners can fill their last batches.
        for (Lane lane : lanes) lane.expected = lane.confirmed;
        long deadline = System.currentTimeMillis() + PATIENCE;
        while (lanes.stream().anyMatch(l -> !l.missing().isEmpty()) && System.currentTimeMillis() < deadline) Thread.sleep(100);
        for (Lane lane : lanes) lane.report();
        for (String queue : List.of("ActiveMQ.DLQ", "ActiveMQ.DLQ.suppressed")) empty(queue);
        faults.stream().sorted().limit(40).forEach(System.out::println);
        Runtime.getRuntime().halt(faults.isEmpty() ? 0 : 1);
    }

    static void spawn(Program program) {
        new Thread(() -> {
            try {
                program.run();
            } catch (Exception e) {
                throw new RuntimeException(e);
            }
        }).start();
    }

    static <F extends ActiveMQConnectionFactory> F randomize(F factory) {
        factory.getPrefetchPolicy().setAll(new int[] {10, 100, 1000}[seeds.nextInt(3)]);
        int delay = 10 + seeds.nextInt(200);
        factory.getRedeliveryPolicy().setInitialRedeliveryDelay(delay);
        factory.getRedeliveryPolicy().setRedeliveryDelay(delay);
        factory.getRedeliveryPolicy().setMaximumRedeliveries(seeds.nextBoolean() ? 6 : -1);
        factory.setClientID(UUID.randomUUID().toString());
        return factory;
    }

    /**
     * A destination with one producer, its consumers and their results. Transacted consumers copy
     * each message to an output queue, which must contain it exactly once.
     */
    static class Lane {
        final String name;
        final Kind kind;
        final Destination source, output;
        final Set<Integer> done = ConcurrentHashMap.newKeySet();
        final Map<Integer, Long> committedAt = new ConcurrentHashMap<>();
        // When a listener resumes after a rollback, a race in the client can pass it the last
        // prefetched message first. These messages are exempt from the order check.
        final Set<Integer> firstAfterFailure = ConcurrentHashMap.newKeySet();
        final Map<Integer, String> ids = new ConcurrentHashMap<>();
        final AtomicInteger duplicates = new AtomicInteger(), unflagged = new AtomicInteger(), rollbacks = new AtomicInteger();
        final Map<Integer, String> outputIds = new HashMap<>();
        volatile int confirmed;
        int expected; // messages confirmed until the last failover

        Lane(String name, Kind kind, boolean overStomp, Style... styles) throws Exception {
            this.name = name;
            this.kind = kind;
            source = kind == Kind.DURABLE ? new ActiveMQTopic(name) : new ActiveMQQueue(name);
            output = new ActiveMQQueue(name + ".out");
            Connection c = null;
            for (Style style : styles) {
                if (style == Style.XA) c = randomize(new ActiveMQXAConnectionFactory(broker)).createXAConnection();
                else if (c == null || seeds.nextBoolean()) c = randomize(factory()).createConnection();
                c.start();
                new Worker(this, style, c);
            }
            ActiveMQConnectionFactory unfiltered = factory();
            unfiltered.setCheckForDuplicates(false);
            Session s = connect(unfiltered).createSession(true, Session.SESSION_TRANSACTED);
            s.createConsumer(output).setMessageListener(m -> checkOutput(s, m));
            Session sender = session(connect());
            spawn(overStomp ? this::produceOverStomp : () -> produce(sender));
            lanes.add(this);
        }

        void fault(String text) {
            faults.add("fault in " + name + ": " + text);
        }

        void awaitRoom() throws InterruptedException {
            while (confirmed - done.size() >= BACKLOG) Thread.sleep(5);
        }

        void produce(Session s) throws Exception {
            MessageProducer p = s.createProducer(source);
            for (; ; confirmed++) {
                awaitRoom();
                Message m = s.createMessage();
                m.setIntProperty("n", confirmed);
                if (kind == Kind.GROUPS) m.setStringProperty("JMSXGroupID", "g" + confirmed % GROUP_COUNT);
                p.send(m);
            }
        }

        void produceOverStomp() throws Exception {
            while (true) {
                try (var c = new Exchange.Stomp()) {
                    for (; ; confirmed++) {
                        awaitRoom();
                        c.send("SEND\ndestination:/queue/" + name + "\nreceipt:r\nbaton-dedup-id:" + confirmed + "\nn:" + confirmed + "\n\n");
                        same("RECEIPT", c.next().command(), "answer");
                    }
                } catch (java.io.IOException | AssertionError e) {
                    Thread.sleep(20); // the leader is gone
                }
            }
        }

        /** Records that message n was processed. It returns false for a duplicate. */
        boolean complete(int n) {
            int previous = kind == Kind.COMPETING ? -1 : kind == Kind.GROUPS ? n - GROUP_COUNT : n - 1;
            if (previous >= 0 && !done.contains(previous) && !firstAfterFailure.contains(n)) fault(n + " overtook " + previous);
            return done.add(n);
        }

        /** A failover can repeat an output message. A second commit has another JMSMessageID. */
        void checkOutput(Session s, Message m) {
            try {
                int n = m.getIntProperty("n");
                String earlier = outputIds.putIfAbsent(n, m.getJMSMessageID());
                if (earlier == null) complete(n);
                else if (!earlier.equals(m.getJMSMessageID())) fault(n + " was committed twice");
                if (outputIds.size() % 50 == 0) s.commit();
            } catch (JMSException rolledBack) {
                // The messages are redelivered.
            }
        }

        List<Integer> missing() {
            return IntStream.range(0, expected).filter(n -> !done.contains(n)).boxed().toList();
        }

        void report() {
            var lost = missing();
            if (!lost.isEmpty()) fault(lost.size() + " confirmed messages were never processed, the first is " + lost.get(0));
            System.out.printf("%-16s confirmed %6d  lost %d  rollbacks and exceptions %4d  duplicates %4d (%d without JMSRedelivered)%n",
                    name, expected, lost.size(), rollbacks.get(), duplicates.get(), unflagged.get());
        }
    }

    /** One consumer in its own session. */
    static class Worker {
        final Lane lane;
        final Style style;
        final Random random = new Random(seeds.nextLong());
        final Session session;
        final MessageConsumer consumer;
        final MessageProducer copier;
        final List<Integer> batch = new ArrayList<>();
        int batchSize = 1;
        boolean rollbackOnly, failed;

        Worker(Lane lane, Style style, Connection c) throws Exception {
            this.lane = lane;
            this.style = style;
            session = switch (style) {
                case AUTO -> c.createSession(false, Session.AUTO_ACKNOWLEDGE);
                case DUPS_OK -> c.createSession(false, Session.DUPS_OK_ACKNOWLEDGE);
                case CLIENT -> c.createSession(false, Session.CLIENT_ACKNOWLEDGE);
                case XA -> ((javax.jms.XAConnection) c).createXASession();
                default -> c.createSession(true, Session.SESSION_TRANSACTED);
            };
            consumer = lane.kind == Kind.DURABLE ? session.createDurableSubscriber((Topic) lane.source, "s") : session.createConsumer(lane.source);
            copier = session.createProducer(lane.output);
            switch (style) {
                case TRANSACTED_RECEIVER -> spawn(this::receiveTransacted);
                case XA -> spawn(this::receiveXA);
                default -> consumer.setMessageListener(this::onMessage);
            }
        }

        boolean fails() {
            boolean fails = random.nextDouble() < FAILURE_RATE;
            if (fails) noteFailure();
            return fails;
        }

        void noteFailure() {
            lane.rollbacks.incrementAndGet();
            failed = true;
        }

        /** Checks a delivery, simulates work, and returns the message's number. */
        int work(Message m) throws JMSException {
            int n = m.getIntProperty("n");
            if (failed) lane.firstAfterFailure.add(n);
            failed = false;
            String id = lane.ids.putIfAbsent(n, m.getJMSMessageID());
            if (id != null && !id.equals(m.getJMSMessageID())) lane.fault("JMSMessageID of " + n + " changed");
            java.util.concurrent.locks.LockSupport.parkNanos(random.nextInt(20_000_000));
            return n;
        }

        void onMessage(Message m) {
            try {
                if (style == Style.TRANSACTED_LISTENER) {
                    copy(m);
                    if (batch.size() >= batchSize) endBatch();
                    return;
                }
                int n = work(m);
                // After an exception, a dups-ok topic subscriber skips the message with any broker.
                if (!(style == Style.DUPS_OK && lane.kind == Kind.DURABLE) && fails()) {
                    if (style != Style.CLIENT) throw new IllegalArgumentException("planned failure");
                    session.recover();
                    return;
                }
                if (!lane.complete(n)) {
                    lane.duplicates.incrementAndGet();
                    if (!m.getJMSRedelivered()) lane.unflagged.incrementAndGet();
                }
                if (style == Style.CLIENT && random.nextInt(BATCH_MAX) < 2) m.acknowledge();
            } catch (JMSException e) {
                lane.fault(e.toString());
            }
        }

        void copy(Message m) throws JMSException {
            int n = work(m);
            // A client can still hold an earlier delivery, so the check uses the broker's send time.
            if (((ActiveMQMessage) m).getBrokerOutTime() > lane.committedAt.getOrDefault(n, Long.MAX_VALUE)) lane.fault(n + " was delivered after its commit");
            Message out = session.createMessage();
            out.setIntProperty("n", n);
            batch.add(n);
            try {
                copier.send(out);
            } catch (javax.jms.IllegalStateException e) {
                rollbackOnly = true; // the client has marked the transaction in a failover
            }
        }

        void endBatch() throws JMSException {
            try {
                if (rollbackOnly || fails() || fails()) {
                    failed = true;
                    session.rollback();
                } else {
                    session.commit();
                    noteCommit();
                }
            } catch (javax.jms.TransactionRolledBackException e) {
                noteFailure();
            }
            startBatch();
        }

        void noteCommit() {
            for (int n : batch) lane.committedAt.put(n, System.currentTimeMillis());
        }

        void startBatch() {
            batch.clear();
            batchSize = 1 + random.nextInt(BATCH_MAX);
            rollbackOnly = false;
        }

        void fillBatch() throws JMSException {
            for (Message m; batch.size() < batchSize && (m = consumer.receive(SOON)) != null; ) copy(m);
        }

        void receiveTransacted() throws JMSException {
            while (true) {
                fillBatch();
                if (!batch.isEmpty()) endBatch();
            }
        }

        void receiveXA() throws Exception {
            XAResource resource = ((XASession) session).getXAResource();
            while (true) {
                Xid xid = Delivery.xid(UUID.randomUUID().toString());
                startBatch();
                resource.start(xid, XAResource.TMNOFLAGS);
                fillBatch();
                int vote;
                try {
                    resource.end(xid, XAResource.TMSUCCESS);
                    if (rollbackOnly || fails()) throw new XAException(XAException.XA_RBOTHER);
                    vote = resource.prepare(xid);
                } catch (XAException e) {
                    rollBack(resource, xid);
                    continue;
                }
                if (vote == XAResource.XA_OK) resource.commit(xid, false);
                noteCommit();
            }
        }

        static void rollBack(XAResource resource, Xid xid) throws XAException {
            try {
                resource.rollback(xid);
            } catch (XAException e) {
                if (e.errorCode != XAException.XAER_NOTA) throw e;
            }
        }
    }
}
