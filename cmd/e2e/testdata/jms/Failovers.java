import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.Session;
import javax.jms.TextMessage;
import javax.jms.TransactionRolledBackException;
import org.apache.activemq.ActiveMQMessageConsumer;

/** Programs that go on while the broker is lost several times. */
class Failovers extends Programs {
    static void list(Map<String, Program> all) {
        all.put("produce", Failovers::produce);
        all.put("consume", Failovers::consume);
        all.put("backlog", Failovers::backlog);
    }

    static final int TIMES = 3;

    /** Asks for a failover and does not wait for it. */
    static CompletableFuture<Void> losing(CompletableFuture<Void> last) {
        last.join();
        return CompletableFuture.runAsync(() -> {
            try {
                failOver();
            } catch (Exception e) {
                throw new RuntimeException(e);
            }
        });
    }

    static void produce() throws Exception {
        int count = 10_000;
        Session s = session(connect());
        var queue = s.createQueue("jms.produce");
        var producer = s.createProducer(queue);
        var lost = CompletableFuture.<Void>completedFuture(null);
        for (int i = 0; i < count; i++) {
            if (i % (count / TIMES) == count / TIMES / 2) lost = losing(lost);
            producer.send(s.createTextMessage("" + i));
        }
        lost.join();
        var consumer = s.createConsumer(queue);
        for (int i = 0; i < count; i++) same("" + i, text(consumer), "message");
        none(consumer);
    }

    /**
     * A listener that acknowledges by itself sees each message in order, and again
     * only with JMSRedelivered set; a transacted
     * consumer that sends two for each message has sent both or none of them,
     * whatever became of a commit that was on its way.
     */
    static void consume() throws Exception {
        int count = 3000;
        Session s = session(connect());
        var work = s.createQueue("jms.consume.work");
        var done = s.createQueue("jms.consume.done");
        var heard = s.createQueue("jms.consume.heard");
        String[] texts = new String[count];
        for (int i = 0; i < count; i++) texts[i] = "" + i;
        send(s, work, texts);
        send(s, heard, texts);

        List<String> seen = Collections.synchronizedList(new ArrayList<>());
        session(connect()).createConsumer(heard).setMessageListener(m -> {
            try {
                String text = ((TextMessage) m).getText();
                if (!m.getJMSRedelivered() || !seen.contains(text)) seen.add(text);
                Thread.sleep(1);
            } catch (Exception e) {
                throw new RuntimeException(e);
            }
        });
        Session transacted = connect().createSession(true, Session.SESSION_TRANSACTED);
        var consumer = transacted.createConsumer(work);
        var lost = CompletableFuture.<Void>completedFuture(null);
        int next = 0, doubts = 0;
        for (int i = 0; ; i++) {
            if (i % (count / TIMES) == count / TIMES / 2 && i < count) lost = losing(lost);
            Message m = consumer.receive(i < count ? PATIENCE : 10 * SOON);
            if (m == null) break;
            try {
                String text = ((TextMessage) m).getText();
                send(transacted, done, text, text);
                transacted.commit();
            } catch (TransactionRolledBackException e) {
                doubts++;
            } catch (javax.jms.IllegalStateException e) { // the client has given the transaction up by itself
                transacted.rollback();
            }
        }
        lost.join();
        var results = s.createConsumer(done);
        Map<String, Integer> times = new HashMap<>();
        for (int i = 0; i < 2 * count; i++) times.merge(text(results), 1, Integer::sum);
        none(results);
        for (String text : texts) same(2, times.get(text), "sent for " + text + ", " + doubts + " commits were in doubt");
        long until = System.nanoTime() + PATIENCE * 1_000_000;
        while (seen.size() < count && System.nanoTime() < until) Thread.sleep(10);
        none(s.createConsumer(heard));
        same(List.of(texts), List.copyOf(seen), "what the listener saw");
        empty(System.getProperty("dlq", "ActiveMQ.DLQ"));
    }

    /**
     * A transacted listener without retries has a backlog that its client counts as delivered.
     * After two failovers it has committed each message in order, and none is a dead letter.
     */
    static void backlog() throws Exception {
        int count = 600;
        Session s = session(connect());
        var queue = s.createQueue("jms.backlog");
        List<String> texts = IntStream.range(0, count).mapToObj(Integer::toString).toList();
        send(s, queue, texts.toArray(String[]::new));
        var factory = factory();
        factory.getPrefetchPolicy().setAll(count / 2);
        factory.getRedeliveryPolicy().setMaximumRedeliveries(0);
        Session transacted = connect(factory).createSession(true, Session.SESSION_TRANSACTED);
        var consumer = (ActiveMQMessageConsumer) transacted.createConsumer(queue);
        while (consumer.getMessageSize() < count / 2) Thread.sleep(10);
        var seen = new LinkedBlockingQueue<String>();
        consumer.setMessageListener(m -> {
            try {
                String text = ((TextMessage) m).getText();
                transacted.commit();
                if (text.equals("10") || text.equals("20")) failOver();
                seen.add(text);
            } catch (Exception e) {
                seen.add(e.toString());
            }
        });
        for (String text : texts) same(text, seen.poll(PATIENCE, TimeUnit.MILLISECONDS), "message");
        empty(System.getProperty("dlq", "ActiveMQ.DLQ"));
    }
}
