import javax.jms.Connection;
import javax.jms.Destination;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Session;
import javax.jms.TemporaryQueue;
import org.apache.activemq.command.ActiveMQQueue;

/**
 * The responder or a JMS requester of TestApplication. Workers starts one for each line "reply NAME
 * QUEUE TRANSACTED ADVISORIES TIMEOUT_MS FACTORY CONTAINER"; see appReplyPlan in application_reply_test.go.
 * A requester prints "answered NAME" for each answer.
 */
class ReplyClient implements Runnable {
    static final int WORK_MS = 20;

    final Connections connections;
    final String container;
    final String name;
    final Destination requests;
    final boolean transacted;
    final int timeoutMillis;

    ReplyClient(String uri, String line) {
        String[] words = line.split(" ");
        name = words[1];
        connections = new Connections(uri, name, words[6]);
        container = words[7];
        requests = new ActiveMQQueue(words[2]);
        transacted = Boolean.parseBoolean(words[3]);
        connections.settings.setWatchTopicAdvisories(Boolean.parseBoolean(words[4]));
        timeoutMillis = Integer.parseInt(words[5]);
    }

    @Override
    public void run() {
        try {
            Connection connection = connections.open(null);
            Workers.checkAfterReconnect(connections.physical);
            if (!container.equals("none")) {
                connections.listen(container, requests, null, transacted ? "transacted" : "client", ReplyClient::answer);
            } else if (name.equals("responder")) {
                respond(connection.createSession(transacted, Session.CLIENT_ACKNOWLEDGE));
            } else {
                sendRequests(connection.createSession(false, Session.AUTO_ACKNOWLEDGE));
            }
        } catch (JMSException e) {
            throw new IllegalStateException(e);
        }
    }

    static void answer(Message request, Session session) throws JMSException {
        Workers.pause(WORK_MS);
        Message reply = session.createMessage();
        reply.setJMSCorrelationID(request.getJMSCorrelationID());
        MessageProducer producer = session.createProducer(null);
        try {
            producer.send(request.getJMSReplyTo(), reply);
        } finally {
            producer.close();
        }
    }

    void respond(Session session) throws JMSException {
        MessageConsumer consumer = session.createConsumer(requests);
        while (true) {
            Message request = consumer.receive();
            try {
                answer(request, session);
                if (transacted) {
                    session.commit();
                } else {
                    request.acknowledge();
                }
            } catch (JMSException e) {
                System.out.println("note " + name + " the reply failed: " + e);
                if (transacted) {
                    session.rollback();
                } else {
                    session.recover();
                }
            }
        }
    }

    void sendRequests(Session session) throws JMSException {
        MessageProducer producer = session.createProducer(requests);
        int sent = 0;
        while (true) {
            TemporaryQueue replies = session.createTemporaryQueue();
            MessageConsumer consumer = session.createConsumer(replies);
            do {
                sent++;
                Message request = session.createMessage();
                request.setJMSReplyTo(replies);
                request.setJMSCorrelationID(Integer.toString(sent));
                producer.send(request);
                awaitReply(consumer, request.getJMSCorrelationID());
            } while (transacted);
            consumer.close();
            deleteInBackground(replies);
        }
    }

    /** The client does not repeat a deletion that a failover interrupts, and waits forever for its response. */
    static void deleteInBackground(TemporaryQueue queue) {
        new Thread(() -> {
            try {
                queue.delete();
            } catch (JMSException e) {
                throw new IllegalStateException(e);
            }
        }).start();
    }

    void awaitReply(MessageConsumer consumer, String id) throws JMSException {
        for (Message reply = consumer.receive(timeoutMillis); reply != null; reply = consumer.receive(timeoutMillis)) {
            if (id.equals(reply.getJMSCorrelationID())) {
                System.out.println("answered " + name);
                return;
            }
        }
    }
}
