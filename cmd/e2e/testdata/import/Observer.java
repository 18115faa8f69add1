import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import javax.jms.BytesMessage;
import javax.jms.Connection;
import javax.jms.Destination;
import javax.jms.JMSException;
import javax.jms.JMSSecurityException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.Queue;
import javax.jms.Session;
import javax.jms.TextMessage;
import javax.jms.Topic;
import org.apache.activemq.ActiveMQConnection;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.advisory.DestinationSource;
import org.apache.activemq.command.ActiveMQDestination;
import org.apache.activemq.command.ActiveMQMessage;
import org.apache.activemq.command.ActiveMQQueue;
import org.apache.activemq.command.ActiveMQTopic;

/**
 * Prints what a JMS client observes on a broker that is configured by activemq.xml.
 * Usage: java Observer URI. In the middle, the program prints "kill" and waits for a line on
 * standard input, so that the caller can kill the leader.
 */
public class Observer {
    interface Action {
        void run(Session s) throws JMSException;
    }

    static final long PATIENCE = 90_000; // ms
    static final long OFFLINE_TIMEOUT = 1000; // ms; offlineDurableSubscriberTimeout in activemq.xml
    static final String MARKER = "marker";
    static final Set<String> sentIDs = new HashSet<>();
    static ActiveMQConnectionFactory factory;
    static Connection app;
    static Session session;

    public static void main(String[] args) {
        try {
            observe(args[0]);
            System.exit(0);
        } catch (Throwable e) {
            e.printStackTrace();
            System.exit(1);
        }
    }

    static void observe(String uri) throws Exception {
        factory = new ActiveMQConnectionFactory(uri);
        factory.getRedeliveryPolicy().setMaximumRedeliveries(0);
        app = connect("app", "pw", null);
        session = newSession(app);

        // The broker must still know these destinations and consumers after the kill.
        session.createConsumer(queue("Group.offline.events.sale")).close();
        session.createConsumer(queue("Picky.offline.colors.new")).close();
        session.createConsumer(queue("Consumer.a.VirtualTopic.sale")).close();
        session.createConsumer(queue("session.watched"));
        send(queue("session.full"), "kept", 0);
        send(queue("session.before"), "consumed", 0);
        drain("session.before");

        exercise("before");
        System.out.println("kill");
        System.in.read();
        exercise("after");

        for (String name : List.of("DLQ.billing", "orders.new.dead", "ActiveMQ.DLQ.Queue.orders.special")) {
            MessageConsumer consumer = session.createConsumer(queue(name));
            print(name, List.of(describe(receive(consumer)), describe(receive(consumer))));
            consumer.close();
        }
        for (String name : List.of("DLQ.orders.new", "orders.special.dead", "ActiveMQ.DLQ", "Group.declared.events.sale",
                "Group.offline.events.sale", "Picky.offline.colors.new", "Consumer.a.VirtualTopic.sale", "split.all",
                "split.large", "tap.copy", "public.inbox")) {
            print(name, drain(name));
        }
        for (String name : List.of("split", "tap")) print(name, browse(name)); // a marker would be forwarded
        observeDestinations();
        observeOfflineTimeout();
        observeLimits();
    }

    /** Runs once before the kill and once after it. */
    static void exercise(String phase) throws Exception {
        observePermissions(phase);
        for (String name : List.of("billing", "orders.new", "orders.special")) reject(name, phase);
        send(topic("events.sale"), phase, 0);
        send(topic("VirtualTopic.sale"), phase, 0); // custom virtual destinations replace the default virtual topic
        send(queue("split"), phase + "-small", 100);
        send(queue("split"), phase + "-large", 101);
        send(queue("tap"), phase, 0);

        String picky = "Picky.online.colors.new";
        MessageConsumer consumer = session.createConsumer(queue(picky), "amount > 100");
        send(topic("colors.new"), phase + "-small", 100);
        send(topic("colors.new"), phase + "-large", 101);
        String selected = describe(receive(consumer));
        consumer.close();
        print(phase + " " + picky, selected + ", then " + drain(picky));
    }

    static void observePermissions(String phase) throws JMSException {
        Action write = s -> sentIDs.add(send(s, queue("public.inbox"), phase, 0));
        Action read = s -> s.createConsumer(queue("public.outbox"));
        Action writeOrders = s -> send(s, queue("orders.new"), "forged", 0);
        print(phase + " wrong password", attempt("app", "wrong", s -> {}));
        print(phase + " unknown user", attempt("stranger", "pw", s -> {}));
        print(phase + " anonymous writes public, reads public, writes orders",
                List.of(attempt(null, null, write), attempt(null, null, read), attempt(null, null, writeOrders)));
        print(phase + " auditor writes public, reads public",
                List.of(attempt("auditor", "audit", write), attempt("auditor", "audit", read)));
    }

    static String attempt(String user, String password, Action action) throws JMSException {
        Connection c = factory.createConnection(user, password);
        try {
            c.start();
            action.run(newSession(c));
            return "allowed";
        } catch (JMSSecurityException e) {
            return "denied";
        } finally {
            c.close();
        }
    }

    /** Sends a message and rolls back its delivery, which exceeds the redelivery limit. */
    static void reject(String name, String text) throws Exception {
        send(queue(name), text, 0);
        Session transacted = app.createSession(true, Session.SESSION_TRANSACTED);
        receive(transacted.createConsumer(queue(name)));
        transacted.rollback();
        transacted.close();
        await(name + " is empty", () -> browse(name).isEmpty());
    }

    /** Lists destinations through advisories, and waits for the removal of inactive queues. */
    static void observeDestinations() throws Exception {
        send(queue("session.after"), "consumed", 0);
        DestinationSource source = ((ActiveMQConnection) connect("app", "pw", null)).getDestinationSource();
        // The advisories for existing destinations precede those for the markers.
        send(queue(MARKER), MARKER, 0);
        session.createConsumer(topic(MARKER));
        await("the markers are listed", () -> source.getQueues().contains(queue(MARKER)) && source.getTopics().contains(topic(MARKER)));
        print("declared queues", names(source.getQueues(), "declared."));
        print("declared topics", names(source.getTopics(), "declared."));
        print("session.after is listed", source.getQueues().contains(queue("session.after")));
        drain("session.after");
        await("the inactive queues are removed",
                () -> !source.getQueues().contains(queue("session.before")) && !source.getQueues().contains(queue("session.after")));
        print("remaining session queues", names(source.getQueues(), "session."));
    }

    /**
     * Compares a durable subscriber that is offline with one that stays online. A client can observe
     * the removal only by subscribing, which restarts the timeout. Each attempt therefore waits
     * longer than the previous one.
     */
    static void observeOfflineTimeout() throws Exception {
        Topic news = topic("news");
        MessageConsumer online = newSession(connect("app", "pw", "online")).createDurableSubscriber(news, "s");
        Session s = newSession(connect("app", "pw", "offline"));
        MessageConsumer returning = s.createDurableSubscriber(news, "s");
        String first = "";
        for (long wait = 2 * OFFLINE_TIMEOUT; wait < PATIENCE && !first.equals(MARKER); wait *= 2) {
            returning.close();
            send(news, "missed", 0);
            Thread.sleep(wait);
            returning = s.createDurableSubscriber(news, "s");
            send(news, MARKER, 0);
            first = describe(receive(returning));
            if (!first.equals(MARKER)) receive(returning);
        }
        print("first message of the offline subscriber", first);
        print("first message of the online subscriber", describe(receive(online)));
    }

    static void observeLimits() throws Exception {
        sendBytes(session, queue("large"), 20 << 20);
        print("bytes in a large message", ((BytesMessage) receive(session.createConsumer(queue("large")))).getBodyLength());

        Session transacted = app.createSession(true, Session.SESSION_TRANSACTED);
        for (int i = 0; i < 80; i++) sendBytes(transacted, queue("bulk"), 1 << 20);
        transacted.commit();
        MessageConsumer bulk = session.createConsumer(queue("bulk"));
        long bytes = 0;
        for (int i = 0; i < 80; i++) bytes += ((BytesMessage) receive(bulk)).getBodyLength();
        print("bytes in a large transaction", bytes);

        Queue temporary = null;
        MessageConsumer consumer = null;
        for (int i = 0; i < 1100; i++) consumer = session.createConsumer(temporary = session.createTemporaryQueue());
        send(temporary, "reply", 0);
        print("consumer of temporary queue 1100", describe(receive(consumer)));
    }

    static Connection connect(String user, String password, String clientID) throws JMSException {
        Connection c = factory.createConnection(user, password);
        if (clientID != null) c.setClientID(clientID);
        c.start();
        return c;
    }

    static Session newSession(Connection c) throws JMSException {
        return c.createSession(false, Session.AUTO_ACKNOWLEDGE);
    }

    static Queue queue(String name) {
        return new ActiveMQQueue(name);
    }

    static Topic topic(String name) {
        return new ActiveMQTopic(name);
    }

    static void send(Destination to, String text, int amount) throws JMSException {
        sentIDs.add(send(session, to, text, amount));
    }

    /** Sends a persistent message and returns its ID. */
    static String send(Session s, Destination to, String text, int amount) throws JMSException {
        Message m = s.createTextMessage(text);
        m.setIntProperty("amount", amount);
        var producer = s.createProducer(null);
        producer.send(to, m);
        producer.close();
        return m.getJMSMessageID();
    }

    static void sendBytes(Session s, Queue to, int size) throws JMSException {
        BytesMessage m = s.createBytesMessage();
        m.writeBytes(new byte[size]);
        s.createProducer(to).send(m);
    }

    static Message receive(MessageConsumer consumer) throws JMSException {
        Message m = consumer.receive(PATIENCE);
        if (m == null) throw new AssertionError("no message arrived");
        return m;
    }

    /** Consumes all messages of a queue. A marker shows where the queue ends. */
    static List<String> drain(String name) throws JMSException {
        MessageConsumer consumer = session.createConsumer(queue(name));
        send(queue(name), MARKER, 0);
        List<String> messages = new ArrayList<>();
        for (String m; !(m = describe(receive(consumer))).equals(MARKER); ) messages.add(m);
        consumer.close();
        return messages;
    }

    static List<String> browse(String name) throws JMSException {
        var browser = session.createBrowser(queue(name));
        List<String> messages = new ArrayList<>();
        for (var e = browser.getEnumeration(); e.hasMoreElements(); ) messages.add(describe((Message) e.nextElement()));
        browser.close();
        return messages;
    }

    /** Returns the text and the original destination of a message, and reports a changed ID. */
    static String describe(Message m) throws JMSException {
        var original = ((ActiveMQMessage) m).getOriginalDestination();
        return ((TextMessage) m).getText() + (original == null ? "" : " from " + original)
                + (sentIDs.contains(m.getJMSMessageID()) ? "" : " with a new ID");
    }

    static Set<String> names(Collection<? extends ActiveMQDestination> all, String prefix) {
        Set<String> names = new TreeSet<>();
        for (var d : all) if (d.getPhysicalName().startsWith(prefix)) names.add(d.getPhysicalName());
        return names;
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        for (long end = System.currentTimeMillis() + PATIENCE; !condition.call(); Thread.sleep(20)) {
            if (System.currentTimeMillis() > end) throw new AssertionError("timed out waiting until " + what);
        }
    }

    static void print(String what, Object observation) {
        System.out.println(what + ": " + observation);
    }
}
