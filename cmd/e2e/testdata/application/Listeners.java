import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.Socket;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import javax.jms.Connection;
import javax.jms.Destination;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Session;
import javax.jms.Topic;
import javax.jms.TransactionRolledBackException;
import org.apache.activemq.ActiveMQConnection;
import org.apache.activemq.command.ActiveMQQueue;
import org.apache.activemq.command.ActiveMQTopic;
import org.apache.activemq.transport.DefaultTransportListener;

/**
 * The busy listeners of TestApplication, and the consumers that share their connections: java Listeners URI.
 * Unlike Workers, the program keeps the client's default settings, and never replaces a connection.
 *
 * <p>Each line of standard input is a command. The program ends with its input.
 *
 * <ul>
 *   <li>"consume NAME:VALUE..." starts a consumer; see listenerConsumer in application_listeners_test.go.
 *   <li>"finish CONSUMER" ends the long job of a consumer.
 *   <li>"disconnect" closes the socket of each connection.
 *   <li>"await-reconnect N" waits until each connection has recovered from break number N.
 * </ul>
 *
 * <p>It prints "ready", and then the lines "event CONSUMER subscribed", "event CONSUMER busy",
 * "event reconnected N", "error CONNECTION TEXT" and "note NAME TEXT".
 */
public class Listeners {
    static final String RESULT_QUEUE = "listeners.results";
    static final int SHORT_JOB_MS = 30;
    static final int POLL_MS = 10;
    // A break during a reconnect can stop a busy listener, because of a race in the client.
    static final int STABLE_MS = 1000;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        Map<String, Client> clients = new HashMap<>();
        Map<String, Consumer> consumers = new HashMap<>();
        System.out.println("ready");

        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ", 2);
            switch (words[0]) {
                case "consume" -> {
                    Map<String, String> settings = Workers.parseSettings(words[1]);
                    String name = settings.get("Connection");
                    if (!clients.containsKey(name)) {
                        clients.put(name, new Client(args[0], name, settings.get("Factory")));
                    }
                    Consumer consumer = new Consumer(clients.get(name), settings);
                    consumers.put(consumer.name, consumer);
                    consumer.start();
                }
                case "finish" -> consumers.get(words[1]).longJobEnd.complete(null);
                case "disconnect" -> {
                    for (Client client : clients.values()) {
                        client.disconnect();
                    }
                }
                case "await-reconnect" -> new Thread(() -> {
                    awaitReconnect(List.copyOf(clients.values()));
                    System.out.println("event reconnected " + words[1]);
                }).start();
                default -> throw new IllegalArgumentException("unknown command: " + line);
            }
        }
        Runtime.getRuntime().halt(0);
    }

    /** Waits until all clients have reconnected since the previous call, and then stayed connected for STABLE_MS. */
    static void awaitReconnect(List<Client> clients) {
        do {
            clients.forEach(Client::awaitReconnect);
            Workers.pause(STABLE_MS);
        } while (!clients.stream().allMatch(Client::isStable));
        clients.forEach(client -> client.earlierBreaks = client.recoveredBreaks);
    }

    static void note(String name, Object text) {
        System.out.println("note " + name + " " + text.toString().replace('\n', ' '));
    }

    /** One connection, and the state of its transport. */
    static class Client extends DefaultTransportListener {
        final String name;
        final Connections connections;
        final Connection connection;
        final ActiveMQConnection physical;
        final Session idleSession;
        final AtomicInteger breaks = new AtomicInteger();
        volatile boolean connected = true;
        volatile int recoveredBreaks; // value of breaks when awaitReconnect last saw a connection
        volatile int earlierBreaks; // value of breaks before the current fault

        Client(String uri, String name, String factory) throws JMSException {
            this.name = name;
            connections = new Connections(uri, name, factory);
            connection = connections.open(name);
            physical = connections.physical;
            physical.addTransportListener(this);
            idleSession = physical.createSession(false, Session.AUTO_ACKNOWLEDGE);
        }

        Session createSession(String ack) throws JMSException {
            return connection.createSession(ack.equals("transacted"), Workers.ACK_MODES.getOrDefault(ack, Session.AUTO_ACKNOWLEDGE));
        }

        /** Creates a consumer. A null subscription makes it non-durable. */
        MessageConsumer createConsumer(Session session, Destination from, String subscription, String ack) throws JMSException {
            physical.setOptimizeAcknowledge(ack.equals("optimized")); // a consumer reads this setting when it is created
            try {
                return subscription == null ? session.createConsumer(from) : session.createDurableSubscriber((Topic) from, subscription);
            } finally {
                physical.setOptimizeAcknowledge(false);
            }
        }

        @Override
        public void transportInterupted() {
            connected = false;
            breaks.incrementAndGet();
            note(name, "lost its connection");
        }

        @Override
        public void transportResumed() {
            connected = true;
            note(name, "reconnected");
        }

        void disconnect() throws Exception {
            Socket socket = physical.getTransport().narrow(Socket.class);
            if (socket != null) { // null while the client reconnects
                socket.close();
            }
        }

        void awaitReconnect() {
            while (breaks.get() == earlierBreaks || !connected) {
                Workers.pause(POLL_MS);
            }
            recoveredBreaks = breaks.get();
            // The client reports the reconnect when it has sent its state. A response shows that the broker has read it.
            try {
                idleSession.createProducer(null).close();
            } catch (JMSException e) {
                throw new IllegalStateException(e);
            }
        }

        boolean isStable() {
            return breaks.get() == recoveredBreaks;
        }
    }

    /** A consumer with its own session. It sends one result for each job. */
    static class Consumer {
        final Map<String, String> settings;
        final String name;
        final Client client;
        final CompletableFuture<Void> longJobEnd = new CompletableFuture<>();
        final List<Message> batch = new ArrayList<>();
        Session session; // null in a container
        Session sending; // the session of results
        MessageProducer results;
        boolean defersAcks;

        Consumer(Client client, Map<String, String> settings) {
            this.client = client;
            this.settings = settings;
            name = settings.get("Name");
            defersAcks = is("Batch", "true");
        }

        boolean is(String setting, String value) {
            return settings.get(setting).equals(value);
        }

        void start() throws JMSException {
            String ack = settings.get("Ack");
            String subscription = is("Durable", "true") ? name : null;
            Destination from = subscription == null ? new ActiveMQQueue(name) : new ActiveMQTopic(name);
            if (is("Container", "none")) {
                session = client.createSession(ack);
                MessageConsumer consumer = client.createConsumer(session, from, subscription, ack);
                if (is("Listener", "true")) {
                    consumer.setMessageListener(this::handle);
                } else {
                    new Thread(() -> receive(consumer)).start();
                }
            } else {
                client.connections.listen(settings.get("Container"), from, subscription, ack, this::work);
            }
            System.out.println("event " + name + " subscribed");
        }

        void receive(MessageConsumer consumer) {
            try {
                while (true) {
                    handle(consumer.receive());
                }
            } catch (JMSException e) {
                throw new IllegalStateException(e);
            }
        }

        /** Does a job and sends its result. */
        void work(Message job, Session current) throws JMSException {
            Workers.checkFlag(name, job.getJMSDestination(), job);
            if (job.propertyExists("long")) {
                System.out.println("event " + name + " busy");
                longJobEnd.join();
                defersAcks = false;
            } else {
                Workers.pause(SHORT_JOB_MS);
            }
            if (current != sending) { // a container replaces its session after a failure
                results = current.createProducer(new ActiveMQQueue(RESULT_QUEUE));
                sending = current;
            }
            Message result = current.createMessage();
            result.setStringProperty("job", job.getStringProperty("job"));
            results.send(result);
        }

        void handle(Message job) {
            try {
                work(job, session);
                batch.add(job);
                if (!defersAcks) {
                    endBatch();
                }
            } catch (TransactionRolledBackException e) {
                note(name, "the commit failed: " + e);
            } catch (JMSException e) {
                // After a reconnect, the client refuses the sends of an open transaction.
                note(name, "the job failed: " + e);
                reject();
            }
        }

        /** Makes the client redeliver the unacknowledged jobs. */
        void reject() {
            batch.clear();
            try {
                if (is("Ack", "transacted")) {
                    session.rollback();
                } else {
                    session.recover();
                }
            } catch (JMSException e) {
                note(name, "cannot return the job: " + e);
            }
        }

        void endBatch() throws JMSException {
            List<Message> done = List.copyOf(batch);
            batch.clear();
            if (is("Ack", "transacted")) {
                session.commit();
            } else if (is("Ack", "client")) {
                done.get(done.size() - 1).acknowledge();
            } else if (is("Ack", "individual")) {
                for (Message job : done) {
                    job.acknowledge();
                }
            }
        }
    }
}
