import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.InterruptedIOException;
import java.util.ArrayList;
import java.util.Enumeration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import javax.jms.Connection;
import javax.jms.DeliveryMode;
import javax.jms.Destination;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageListener;
import javax.jms.MessageProducer;
import javax.jms.ResourceAllocationException;
import javax.jms.Session;
import javax.jms.TransactionRolledBackException;
import org.apache.activemq.ActiveMQConnection;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.ActiveMQSession;
import org.apache.activemq.command.ActiveMQQueue;
import org.apache.activemq.command.ActiveMQTopic;
import org.apache.activemq.command.KeepAliveInfo;
import org.apache.activemq.transport.DefaultTransportListener;
import org.springframework.jms.JmsException;
import org.springframework.jms.listener.AbstractMessageListenerContainer;

/**
 * The JMS workers of TestApplication: java Workers URI. Each line of standard input starts one
 * worker. The line holds NAME:VALUE pairs, which appStage and appHabits in application_plan_test.go
 * describe. The program ends with its input.
 *
 * <p>It prints "ready", and then the lines "confirmed WORKER PATH", "received WORKER PATH",
 * "unflagged WORKER PATH", "error WORKER TEXT" and "note WORKER TEXT".
 */
public class Workers {
    static final int RETRY_PAUSE_MS = 20;
    static final int IDLE_MS = 20;
    static final int OPTIMIZED_ACK_MS = 100;
    static final Map<String, Integer> ACK_MODES = Map.of(
            "auto", Session.AUTO_ACKNOWLEDGE,
            "dups-ok", Session.DUPS_OK_ACKNOWLEDGE,
            "client", Session.CLIENT_ACKNOWLEDGE,
            "individual", ActiveMQSession.INDIVIDUAL_ACKNOWLEDGE);

    /** The queues and IDs of the messages that have arrived without JMSRedelivered. */
    static final Set<String> firstDeliveries = ConcurrentHashMap.newKeySet();

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        String addresses = args[0].replaceAll(":[0-9]+", "$0?wireFormat.maxInactivityDurationInitalDelay=3000");
        String uri = addresses + "?maxReconnectDelay=100";
        // The first connection loads the client's classes, which would otherwise delay the workers.
        Connection first = new ActiveMQConnectionFactory(uri).createConnection();
        first.createSession(false, Session.AUTO_ACKNOWLEDGE);
        first.close();
        System.out.println("ready");

        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            Runnable client = line.startsWith("reply ") ? new ReplyClient(uri, line) : new Worker(uri, line);
            new Thread(client).start();
        }
        Runtime.getRuntime().halt(0);
    }

    /** Thrown by a listener in a container or an automatic acknowledgement mode, so that the client redelivers the job. */
    static class Rejection extends RuntimeException {}

    static class Worker implements Runnable {
        final Map<String, String> settings;
        final String uri;
        final int stage;
        final Destination queue;
        final Destination output;
        final String[] jobs; // paths of a producer's jobs
        final List<Message> batch = new ArrayList<>();
        int handled;
        int sends;
        int nextJob; // index of a producer's first unconfirmed job

        Connections connections;
        Session session;
        MessageProducer producer;

        Worker(String uri, String line) {
            this.uri = uri;
            settings = parseSettings(line);
            stage = number("Stage");
            queue = new ActiveMQQueue(settings.get("Queue"));
            output = parseDestination(settings.get("Output"));
            jobs = settings.get("Jobs").split(",");
        }

        void configure(ActiveMQConnectionFactory factory) {
            factory.setUseAsyncSend(is("Confirm", "none") && !has("NonPersistent"));
            // Sends in a transaction are asynchronous by default.
            factory.setAlwaysSyncSend(is("Confirm", "wait"));
            factory.setOptimizeAcknowledge(is("Ack", "optimized"));
            // The client checks the timeout only after a message. The timer acknowledges the last batch.
            factory.setOptimizeAcknowledgeTimeOut(OPTIMIZED_ACK_MS);
            factory.setOptimizedAckScheduledAckInterval(OPTIMIZED_ACK_MS);
            factory.getPrefetchPolicy().setQueuePrefetch(number("Prefetch"));
            factory.getRedeliveryPolicy().setInitialRedeliveryDelay(10);
            factory.getRedeliveryPolicy().setRedeliveryDelay(10);
        }

        int number(String name) {
            return Integer.parseInt(settings.get(name));
        }

        boolean is(String name, String value) {
            return settings.get(name).equals(value);
        }

        boolean has(String name) {
            return is(name, "true");
        }

        boolean acknowledgesAutomatically() {
            return !is("Container", "none") || is("Ack", "auto") || is("Ack", "dups-ok") || is("Ack", "optimized");
        }

        void print(String kind, Object text) {
            System.out.println(kind + " " + settings.get("Name") + " " + text.toString().replace('\n', ' '));
        }

        /** Opens a new connection whenever one fails, like the listener containers of frameworks. */
        @Override
        public void run() {
            while (stage > 0 || nextJob < jobs.length) {
                try {
                    runConnection();
                } catch (JMSException | JmsException e) {
                    print("note", "opens a new connection after " + e);
                    pause(RETRY_PAUSE_MS);
                }
            }
        }

        void runConnection() throws JMSException {
            connections = new Connections(uri, settings.get("Name"), settings.get("Factory"));
            configure(connections.settings);
            connections.isExpected = error -> has("Refusable") && error instanceof ResourceAllocationException;
            try (Connections _ = connections) {
                Connection connection = connections.open(has("ClientID") ? settings.get("Name") : null);
                checkAfterReconnect(connections.physical);
                openSessions(connection);
                if (stage == 0) {
                    produce();
                } else if (has("Listener")) {
                    listen();
                } else {
                    consume();
                }
            }
        }

        void openSessions(Connection connection) throws JMSException {
            batch.clear();
            int mode = ACK_MODES.getOrDefault(settings.get("Ack"), Session.AUTO_ACKNOWLEDGE);
            session = connection.createSession(has("Transaction"), mode);
            openProducer(is("SendOn", "same") ? session : connection.createSession(false, Session.AUTO_ACKNOWLEDGE));
        }

        void openProducer(Session sending) throws JMSException {
            producer = sending.createProducer(null);
            producer.setDeliveryMode(has("NonPersistent") ? DeliveryMode.NON_PERSISTENT : DeliveryMode.PERSISTENT);
        }

        boolean hasLostConnection() {
            return connections.physical.isTransportFailed() || connections.physical.isClosed();
        }

        void produce() throws JMSException {
            for (; nextJob < jobs.length; nextJob++) {
                pause(number("PauseMS"));
                send(output, newMessage(null, jobs[nextJob], number("Size")));
                print("confirmed", jobs[nextJob]);
            }
        }

        /** Returns when the worker needs a new connection. */
        void consume() throws JMSException {
            MessageConsumer consumer = session.createConsumer(queue);
            while (true) {
                Message job = consumer.receive(IDLE_MS);
                if (job == null) {
                    endBatch();
                    continue;
                }
                handle(job);
                handled++;
                if (handled == number("RestartAfter")) {
                    return;
                }
            }
        }

        /**
         * Returns when the worker needs a new connection. That includes a defect of ActiveMQ's client, with
         * any broker: if the connection fails during a reconnect while the listener is busy, the client subscribes
         * with a prefetch of 0 and never raises it.
         */
        void listen() throws JMSException {
            AtomicInteger interruptions = new AtomicInteger(); // since the last job began
            connections.physical.addTransportListener(new DefaultTransportListener() {
                @Override
                public void transportInterupted() {
                    interruptions.incrementAndGet();
                }
            });
            MessageListener listener = job -> {
                interruptions.set(0);
                onMessage(job);
            };
            AbstractMessageListenerContainer container = null;
            if (is("Container", "none")) {
                session.createConsumer(queue).setMessageListener(listener);
            } else {
                container = startContainer(listener);
            }
            while (!hasLostConnection() && interruptions.get() < 2) {
                pause(IDLE_MS);
            }
            if (container != null) {
                // The shutdown interrupts a listener whose send waits. The client then fails its own connection.
                connections.isExpected = connections.isExpected.or(error -> error instanceof InterruptedIOException);
                container.shutdown();
            }
        }

        AbstractMessageListenerContainer startContainer(MessageListener listener) {
            String ack = has("Transaction") ? "transacted" : settings.get("Ack");
            return connections.listen(settings.get("Container"), queue, null, ack, (job, current) -> {
                if (current != session && is("SendOn", "same")) { // the container replaces its session after a failure
                    openProducer(current);
                }
                session = current;
                listener.onMessage(job);
            });
        }

        void onMessage(Message job) {
            try {
                handle(job);
            } catch (JMSException e) {
                print("note", "the listener failed: " + e);
                if (acknowledgesAutomatically()) {
                    throw new Rejection();
                }
                try {
                    reject();
                } catch (JMSException again) {
                    print("note", "cannot return the job: " + again);
                }
            }
        }

        /** Rejects a job, or sends its retry or its results and adds it to the batch. */
        void handle(Message job) throws JMSException {
            String path = job.getStringProperty("job");
            print("received", path);
            checkFlag(settings.get("Name"), queue, job);
            pause(number("PauseMS"));
            if (dividesJob(number("RejectEvery"), path)) {
                reject();
                return;
            }

            boolean wasRetried = is("Stage", job.getStringProperty("retried"));
            if (dividesJob(number("RetryEvery"), path) && !wasRetried) {
                Message retry = newMessage(job, path, number("InputSize"));
                retry.setStringProperty("retried", settings.get("Stage"));
                if (has("RetryDelay")) {
                    retry.setLongProperty("AMQ_SCHEDULED_DELAY", 50);
                }
                send(queue, retry);
            } else {
                for (int part = 0; part < number("Parts"); part++) {
                    send(output, newMessage(job, path + "." + part, number("Size")));
                }
            }
            batch.add(job);
            if (batch.size() >= number("Batch")) {
                endBatch();
            }
        }

        /** Makes the client redeliver the job. The client dead-letters it after six redeliveries. */
        void reject() throws JMSException {
            if (acknowledgesAutomatically()) {
                throw new Rejection();
            } else if (has("Transaction")) {
                session.rollback();
            } else {
                session.recover();
            }
        }

        Message newMessage(Message job, String path, int size) throws JMSException {
            Message message = session.createTextMessage("x".repeat(size));
            if (is("Headers", "copied")) {
                message.setJMSCorrelationID(job.getJMSCorrelationID());
                for (Enumeration<?> names = job.getPropertyNames(); names.hasMoreElements(); ) {
                    String name = (String) names.nextElement();
                    message.setObjectProperty(name, job.getObjectProperty(name));
                }
            } else if (is("Headers", "dedup")) {
                message.setStringProperty("baton-dedup-id", stage + "-" + path);
            }
            message.setStringProperty("job", path);
            return message;
        }

        /** Sends a message. It repeats the send while a limit refuses it. */
        void send(Destination to, Message message) throws JMSException {
            sends++;
            while (true) {
                try {
                    if (is("SendOn", "connection") && sends % 4 == 0) {
                        sendOnNewConnection(to, message);
                    } else {
                        producer.send(to, message);
                    }
                    return;
                } catch (JMSException e) {
                    boolean isInTransaction = has("Transaction") && is("SendOn", "same");
                    if (isInTransaction || hasLostConnection()) {
                        throw e;
                    }
                    print("note", "repeats a send after " + e);
                    pause(RETRY_PAUSE_MS);
                }
            }
        }

        void sendOnNewConnection(Destination to, Message message) throws JMSException {
            Connection own = connections.factory.createConnection();
            try {
                Session sending = own.createSession(false, Session.AUTO_ACKNOWLEDGE);
                sending.createProducer(to).send(message);
                sending.close(); // returns it to a pool
            } finally {
                own.close();
            }
        }

        void endBatch() throws JMSException {
            List<Message> done = new ArrayList<>(batch);
            batch.clear();
            if (done.isEmpty() || acknowledgesAutomatically()) {
                return;
            }
            if (has("Transaction")) {
                try {
                    session.commit();
                } catch (TransactionRolledBackException e) {
                    print("note", "the commit failed: " + e);
                }
            } else if (is("Ack", "client")) {
                done.get(done.size() - 1).acknowledge();
            } else {
                for (Message job : done) {
                    job.acknowledge();
                }
            }
        }
    }

    /**
     * Sends one heartbeat after each reconnect. ActiveMQ's FailoverTransport ignores the loss of a connection that
     * it is still restoring, with any broker. Only its next write detects the loss, and an idle consumer never writes.
     */
    static void checkAfterReconnect(ActiveMQConnection connection) {
        Runnable sendHeartbeat = () -> {
            try {
                connection.getTransport().oneway(new KeepAliveInfo());
            } catch (IOException e) {
                // The connection is closed, or its user gets the same error.
            }
        };
        connection.addTransportListener(new DefaultTransportListener() {
            @Override
            public void transportResumed() {
                new Thread(sendHeartbeat).start();
            }
        });
    }

    /**
     * Reports the second delivery of a message without JMSRedelivered. The order does not matter, because a worker can
     * take the first delivery from its prefetch after another worker has received the second.
     */
    static void checkFlag(String worker, Object source, Message job) throws JMSException {
        String key = source + " " + job.getJMSMessageID();
        if (!job.getJMSRedelivered() && !firstDeliveries.add(key)) {
            System.out.println("unflagged " + worker + " " + job.getStringProperty("job"));
        }
    }

    /** Parses NAME:VALUE pairs that are separated by spaces. */
    static Map<String, String> parseSettings(String line) {
        Map<String, String> settings = new HashMap<>();
        for (String pair : line.split(" ")) {
            String[] nameAndValue = pair.split(":", 2);
            settings.put(nameAndValue[0], nameAndValue[1]);
        }
        return settings;
    }

    /** Converts a STOMP destination. It returns null for an empty one. */
    static Destination parseDestination(String text) {
        if (text.isEmpty()) {
            return null;
        }
        String name = text.substring(text.lastIndexOf('/') + 1);
        return text.startsWith("/topic/") ? new ActiveMQTopic(name) : new ActiveMQQueue(name);
    }

    static boolean dividesJob(int n, String path) {
        return n > 0 && Integer.parseInt(path.split("\\.")[0]) % n == 0;
    }

    static void pause(int millis) {
        try {
            Thread.sleep(millis);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }
}
