import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import javax.jms.Destination;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageProducer;
import javax.jms.Session;
import org.apache.activemq.command.ActiveMQTopic;

/**
 * The non-durable subscribers of TestApplication, and their publisher: java Subscribers URI.
 *
 * <p>Each line of standard input is a command. The program ends with its input.
 *
 * <ul>
 *   <li>"subscribe NAME:VALUE..." starts a subscriber; see topicSubscriber in application_subscribers_test.go.
 *   <li>"publish N" starts round N. The event "published N" follows when the slow subscribers are behind.
 *   <li>"disconnect" closes the socket of each subscriber.
 *   <li>"await-reconnect N" waits until each subscriber has recovered from break number N.
 *   <li>"check N" ends round N, and prints the event "checked N". The event "failed" precedes it if a rule is violated.
 * </ul>
 */
public class Subscribers {
    static final int PUBLISH_MS = 20;
    static final int SLOW_MS = 100;
    static final int LEAD_MS = 1500; // time from the start of a round to its break
    static final int QUIET_MESSAGES = 25;
    static final int BATCH = 10;

    /** A confirmed message. The value of leader is the number of the publisher's breaks before the send. */
    record Sent(int number, String topic, int leader) {}

    static final List<Sent> sent = new CopyOnWriteArrayList<>();
    static Listeners.Client publisher;
    static Session session;
    static MessageProducer producer;
    static int lastNumber;
    static volatile boolean publishing;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        Map<String, Listeners.Client> clients = new HashMap<>();
        List<Subscriber> subscribers = new CopyOnWriteArrayList<>();
        publisher = new Listeners.Client(args[0], "publisher", "bare");
        session = publisher.connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
        producer = session.createProducer(null);
        Thread round = null;
        int firstLeader = 0;
        System.out.println("ready");

        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ", 2);
            switch (words[0]) {
                case "subscribe" -> {
                    Map<String, String> settings = Workers.parseSettings(words[1]);
                    String name = settings.get("Connection");
                    if (!clients.containsKey(name)) {
                        clients.put(name, new Listeners.Client(args[0], name, settings.get("Factory")));
                    }
                    subscribers.add(new Subscriber(clients.get(name), settings));
                }
                case "publish" -> {
                    firstLeader = publisher.breaks.get();
                    publishing = true;
                    round = new Thread(() -> publish(words[1]));
                    round.start();
                }
                case "disconnect" -> {
                    for (Listeners.Client client : clients.values()) {
                        client.disconnect();
                    }
                }
                case "await-reconnect" -> new Thread(() -> {
                    Listeners.awaitReconnect(List.copyOf(clients.values()));
                    System.out.println("event reconnected " + words[1]);
                }).start();
                case "check" -> {
                    publishing = false;
                    round.join();
                    int leader = firstLeader;
                    new Thread(() -> check(subscribers, leader, words[1])).start();
                }
                default -> throw new IllegalArgumentException("unknown command: " + line);
            }
        }
        Runtime.getRuntime().halt(0);
    }

    /** Sends a few messages to the topic "quiet", and then messages to the topic "busy" until the round ends. */
    static void publish(String round) {
        for (int i = 0; i < QUIET_MESSAGES; i++) {
            send("quiet");
        }
        boolean isBehind = false;
        long began = System.nanoTime();
        while (publishing) {
            send("busy");
            Workers.pause(PUBLISH_MS);
            if (!isBehind && System.nanoTime() - began > LEAD_MS * 1_000_000L) {
                isBehind = true;
                System.out.println("event published " + round);
            }
        }
    }

    static int send(String topic) {
        try {
            int leader = publisher.breaks.get();
            Message m = session.createMessage();
            m.setIntProperty("number", ++lastNumber);
            producer.send(session.createTopic(topic), m);
            sent.add(new Sent(lastNumber, topic, leader));
            return lastNumber;
        } catch (JMSException e) {
            Listeners.note("publisher", e);
            return 0;
        }
    }

    /** Waits until the subscribers have received the end of the round, and checks what they have missed. */
    static void check(List<Subscriber> subscribers, int firstLeader, String round) {
        Map<String, Integer> ends = Map.of("busy", send("busy"), "quiet", send("quiet"));
        for (Subscriber s : subscribers) {
            for (int polls = 1; !s.received.contains(ends.get(s.topic)); polls++) {
                if (polls == 10_000 / Listeners.POLL_MS) {
                    Listeners.note(s.name, "has waited 10 s for the end of the round");
                }
                Workers.pause(Listeners.POLL_MS);
            }
            for (String problem : s.findProblems(firstLeader, publisher.breaks.get() != firstLeader)) {
                Listeners.note(s.name, problem);
                System.out.println("event failed");
            }
        }
        sent.clear();
        System.out.println("event checked " + round);
    }

    /** A listener with its own session. */
    static class Subscriber {
        final String name;
        final String topic;
        final String ack;
        final boolean slow;
        final Set<Integer> received = ConcurrentHashMap.newKeySet();
        final AtomicInteger unmarkedRepeats = new AtomicInteger();
        final List<Message> batch = new ArrayList<>();
        Session session; // null in a container

        Subscriber(Listeners.Client client, Map<String, String> settings) throws JMSException {
            name = settings.get("Name");
            topic = settings.get("Topic");
            ack = settings.get("Ack");
            slow = settings.get("Slow").equals("true");
            Destination from = new ActiveMQTopic(topic);
            String container = settings.get("Container");
            if (container.equals("none")) {
                session = client.createSession(ack);
                client.createConsumer(session, from, null, ack).setMessageListener(this::handle);
            } else {
                client.connections.listen(container, from, null, ack, (m, _) -> work(m));
            }
            System.out.println("event " + name + " subscribed");
        }

        void work(Message m) throws JMSException {
            if (!received.add(m.getIntProperty("number")) && !m.getJMSRedelivered()) {
                unmarkedRepeats.incrementAndGet();
            }
            if (slow && publishing) {
                Workers.pause(SLOW_MS);
            }
        }

        /** Acknowledges each message if the subscriber is slow, and otherwise whole batches. */
        void handle(Message m) {
            try {
                work(m);
                batch.add(m);
                if (slow || batch.size() == BATCH) {
                    endBatch();
                }
            } catch (JMSException e) {
                Listeners.note(name, e);
            }
        }

        void endBatch() throws JMSException {
            List<Message> done = List.copyOf(batch);
            batch.clear();
            if (ack.equals("transacted")) {
                session.commit();
            } else if (ack.equals("client")) {
                done.getLast().acknowledge();
            } else if (ack.equals("individual")) {
                for (Message m : done) {
                    m.acknowledge();
                }
            }
        }

        /** Returns the violations of the manual's rules since the last call. */
        List<String> findProblems(int firstLeader, boolean hasNewLeader) {
            List<Sent> missed = sent.stream().filter(m -> m.topic.equals(topic) && !received.contains(m.number)).toList();
            int repeats = unmarkedRepeats.getAndSet(0);
            List<String> problems = new ArrayList<>();
            if (!hasNewLeader && (!missed.isEmpty() || repeats > 0)) {
                problems.add(missed.size() + " missed and " + repeats + " unmarked repeats after a reconnect");
            }
            if (missed.stream().anyMatch(m -> m.leader > firstLeader && m.leader == publisher.breaks.get())) {
                problems.add("missed a message of the new leader");
            }
            if (topic.equals("quiet") && !missed.isEmpty()) {
                problems.add(missed.size() + " missed on a quiet topic");
            }
            return problems;
        }
    }
}
