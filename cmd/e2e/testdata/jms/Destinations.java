import java.util.Map;
import javax.jms.Connection;
import javax.jms.Destination;
import javax.jms.InvalidClientIDException;
import javax.jms.InvalidDestinationException;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.MessageProducer;
import javax.jms.Session;
import javax.jms.TextMessage;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.DestinationDoesNotExistException;

/** Topics, temporary and combined destinations, and what is refused. */
class Destinations extends Programs {
    static void list(Map<String, Program> all) {
        all.put("durable", Destinations::durable);
        all.put("reply", Destinations::reply);
        all.put("refusals", Destinations::refusals);
        all.put("composite", Destinations::composite);
    }

    static Connection named(String id) throws JMSException {
        ActiveMQConnectionFactory factory = factory();
        factory.setClientID(id);
        return connect(factory);
    }

    static void numbered(Session s, Destination to, String text, int n) throws JMSException {
        TextMessage m = s.createTextMessage(text);
        m.setIntProperty("n", n);
        s.createProducer(to).send(m);
    }

    static void durable() throws Exception {
        Session own = session(named("jms-durable")), other = session(connect());
        var topic = own.createTopic("jms.durable");
        own.createDurableSubscriber(topic, "sub", "n > 1", true).close();
        for (int n = 1; n <= 2; n++) {
            numbered(own, topic, "own", n);
            numbered(other, topic, "other", n);
        }
        failOver();
        var subscriber = own.createDurableSubscriber(topic, "sub", "n > 1", true);
        Message m = take(subscriber);
        same("other 2", ((TextMessage) m).getText() + " " + m.getIntProperty("n"), "message");
        none(subscriber);
        refused(JMSException.class, () -> own.unsubscribe("sub"));
        subscriber.close();
        own.unsubscribe("sub");
        refused(InvalidDestinationException.class, () -> own.unsubscribe("sub"));
    }

    static void reply() throws Exception {
        Session client = session(connect()), server = session(connect());
        var queue = client.createQueue("jms.reply");
        var answers = client.createTemporaryQueue();
        var got = client.createConsumer(answers);
        var requests = server.createConsumer(queue);
        MessageProducer answering = null;
        for (String request : new String[] {"first", "second"}) {
            Message m = client.createTextMessage(request);
            m.setJMSReplyTo(answers);
            client.createProducer(queue).send(m);
            m = take(requests);
            answering = server.createProducer(m.getJMSReplyTo());
            answering.send(m);
            same(request, text(got), "answer");
            if (request.equals("first")) failOver();
        }
        got.close();
        answers.delete();
        long until = System.nanoTime() + PATIENCE * 1_000_000;
        while (true) { // the other connection hears of it by and by
            try {
                answering.send(server.createMessage());
                same(true, System.nanoTime() < until, "it is refused at last");
                Thread.sleep(SOON);
            } catch (InvalidDestinationException e) {
                return;
            } catch (DestinationDoesNotExistException e) {
                // ActiveMQ's own answer, until the client has heard
                same(true, System.nanoTime() < until, "the client hears of it at last");
            }
        }
    }

    static void refusals() throws Exception {
        Connection one = named("jms-refusals");
        refused(InvalidClientIDException.class, () -> named("jms-refusals"));
        Session s = session(one), other = session(connect());
        var temporary = s.createTemporaryQueue();
        refused(InvalidDestinationException.class, () -> other.createConsumer(temporary));
        failOver();
        var topic = s.createTopic("jms.refusals");
        s.createDurableSubscriber(topic, "sub");
        refused(JMSException.class, () -> session(one).createDurableSubscriber(topic, "sub"));
    }

    static void composite() throws Exception {
        Session s = session(connect());
        var queues = s.createConsumer(s.createQueue("jms.m1,jms.m2,topic://jms.m3"));
        var topics = s.createConsumer(s.createTopic("jms.w.>"));
        failOver();
        send(s, s.createQueue("jms.m1,topic://jms.w.a"), "both");
        same(s.createQueue("jms.m1"), take(queues).getJMSDestination(), "JMSDestination");
        same(s.createTopic("jms.w.a"), take(topics).getJMSDestination(), "JMSDestination");
        none(queues);
        none(topics);
    }
}
