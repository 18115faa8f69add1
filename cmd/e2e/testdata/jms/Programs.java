import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import javax.jms.Connection;
import javax.jms.Destination;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.Queue;
import javax.jms.Session;
import javax.jms.TextMessage;
import org.apache.activemq.ActiveMQConnectionFactory;

/**
 * What programs count on that use JMS: java Programs URI STOMP NAME..., where
 * URI is what a connection factory takes, and STOMP is HOST:PORT,... of the same
 * broker. Prints "ok NAME" or "failed NAME: why" for each program. In the midst
 * of each it prints "kill" and waits for a line on standard input: who reads this
 * may take the broker away meanwhile. At the end of the input it waits no more.
 */
public class Programs {
    interface Program {
        void run() throws Exception;
    }

    static final long PATIENCE = Integer.getInteger("patience", 60) * 1000L, SOON = 300; // ms
    static final Map<String, Program> ALL = new HashMap<>();
    static final List<Connection> open = new ArrayList<>();
    static String broker, stomp, name;

    public static void main(String[] args) throws Exception {
        broker = args[0];
        stomp = args[1];
        Messages.list(ALL);
        Delivery.list(ALL);
        Destinations.list(ALL);
        Failovers.list(ALL);
        Exchange.list(ALL);
        boolean failed = false;
        for (String each : List.of(args).subList(2, args.length)) {
            name = each;
            String result = "ok " + name;
            try {
                within(ALL.get(name));
            } catch (Throwable e) {
                result = "failed " + name + ": " + e.toString().replace('\n', ' ');
                e.printStackTrace();
                failed = true;
            }
            System.out.println(result);
        }
        System.exit(failed ? 1 : 0);
    }

    /** Runs a program, and says where it stands if it does not end. */
    static void within(Program program) throws Throwable {
        var ended = new CompletableFuture<Void>();
        var thread = new Thread(() -> {
            try {
                program.run();
                for (Connection c : open) c.close();
                ended.complete(null);
            } catch (Throwable e) {
                ended.completeExceptionally(e);
            }
        }, name);
        thread.setDaemon(true);
        thread.start();
        thread.join(4 * PATIENCE);
        open.clear();
        if (thread.isAlive()) {
            var stuck = new AssertionError("it does not end");
            stuck.setStackTrace(thread.getStackTrace());
            throw stuck;
        }
        try {
            ended.join();
        } catch (java.util.concurrent.CompletionException e) {
            throw e.getCause();
        }
    }

    static void failOver() throws Exception {
        System.out.println("kill");
        while (true) {
            int c = System.in.read();
            if (c == '\n' || c < 0) return;
        }
    }

    static ActiveMQConnectionFactory factory() {
        return new ActiveMQConnectionFactory(broker);
    }

    static Connection connect() throws JMSException {
        return connect(factory());
    }

    /** A started connection, which ends with the program. */
    static Connection connect(ActiveMQConnectionFactory factory) throws JMSException {
        Connection c = factory.createConnection();
        try {
            c.start();
        } catch (JMSException e) {
            c.close(); // else it tries again at each failover
            throw e;
        }
        open.add(c);
        return c;
    }

    static Session session(Connection c) throws JMSException {
        return c.createSession(false, Session.AUTO_ACKNOWLEDGE);
    }

    static void send(Session s, Destination to, String... texts) throws JMSException {
        var producer = s.createProducer(to);
        for (String text : texts) producer.send(s.createTextMessage(text));
        producer.close();
    }

    static Message take(MessageConsumer from) throws JMSException {
        Message m = from.receive(PATIENCE);
        if (m == null) throw new AssertionError("no message comes");
        return m;
    }

    static String text(MessageConsumer from) throws JMSException {
        return ((TextMessage) take(from)).getText();
    }

    static void none(MessageConsumer from) throws JMSException {
        same(null, from.receive(SOON), "a message too many");
    }

    /** Checks that nobody could take a message from a queue. */
    static void empty(String queue) throws JMSException {
        Session s = session(connect());
        same(false, s.createBrowser(s.createQueue(queue)).getEnumeration().hasMoreElements(), queue + " has messages left");
    }

    static void same(Object want, Object got, String what) {
        if (!Objects.deepEquals(want, got)) throw new AssertionError(what + ": " + got + ", not " + want);
    }

    static void refused(Class<? extends Exception> by, Program program) throws Exception {
        try {
            program.run();
        } catch (Exception e) {
            if (by.isInstance(e)) return;
            throw e;
        }
        throw new AssertionError("it is let do what needs a " + by.getSimpleName());
    }
}
