import javax.jms.BytesMessage;
import javax.jms.Connection;
import javax.jms.DeliveryMode;
import javax.jms.JMSException;
import javax.jms.MapMessage;
import javax.jms.Message;
import javax.jms.MessageConsumer;
import javax.jms.Session;
import javax.jms.StreamMessage;
import javax.jms.XAConnection;
import javax.jms.XASession;
import javax.transaction.xa.XAResource;
import org.apache.activemq.ActiveMQConnection;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.ActiveMQXAConnectionFactory;
import org.apache.activemq.command.XATransactionId;

/** java Freeze URI PASSCODE. Stores the JMS messages and the prepared transaction of a frozen set. */
public class Freeze {
    public static void main(String[] args) throws Exception {
        ActiveMQConnection connection = (ActiveMQConnection) new ActiveMQConnectionFactory(args[0]).createConnection("ann", args[1]);
        connection.getRedeliveryPolicy().setMaximumRedeliveries(0);
        connection.start();
        Session session = connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
        for (String queue : new String[] {"jms", "exported"}) {
            send(session, queue, session.createTextMessage("gr\u00fc\u00dfe"));
            send(session, queue, session.createTextMessage());
            send(session, queue, session.createMessage());
            BytesMessage bytes = session.createBytesMessage();
            bytes.writeBytes(new byte[] {0, -1, 2});
            send(session, queue, bytes);
        }
        MapMessage map = session.createMapMessage();
        map.setLong("amount", 1L << 40);
        send(session, "jms", map);
        StreamMessage stream = session.createStreamMessage();
        stream.writeDouble(2.5);
        send(session, "jms", stream);
        send(session, "jms", session.createObjectMessage("serialized"));
        send(session, "xa.in", session.createTextMessage("acknowledged in the transaction"));
        send(session, "xa.in", session.createTextMessage("not in the transaction"));
        send(session, "poison", session.createTextMessage("rolled back"));
        connection.setUseCompression(true);
        send(session, "jms", session.createTextMessage("compressed ".repeat(20)));

        poison(connection);
        connection.close();
        prepare(new ActiveMQXAConnectionFactory(args[0] + "?jms.prefetchPolicy.all=0").createXAConnection("ann", args[1]));
    }

    static void send(Session session, String queue, Message m) throws JMSException {
        m.setJMSCorrelationID("c-2");
        m.setJMSType("invoice");
        m.setJMSReplyTo(session.createTopic("replies"));
        m.setStringProperty("JMSXGroupID", "g");
        m.setIntProperty("JMSXGroupSeq", 3);
        m.setStringProperty("type", "a property with the name of a header");
        m.setBooleanProperty("boolean", true);
        m.setByteProperty("byte", (byte) -1);
        m.setShortProperty("short", (short) 2);
        m.setIntProperty("int", 3);
        m.setLongProperty("long", 1L << 40);
        m.setFloatProperty("float", 0.5f);
        m.setDoubleProperty("double", 0.25);
        session.createProducer(session.createQueue(queue)).send(m, DeliveryMode.PERSISTENT, 6, 0);
    }

    static void poison(Connection connection) throws JMSException {
        Session session = connection.createSession(true, Session.SESSION_TRANSACTED);
        session.createConsumer(session.createQueue("poison")).receive();
        session.rollback();
    }

    static void prepare(XAConnection connection) throws Exception {
        XATransactionId id = new XATransactionId();
        id.setFormatId(7);
        id.setGlobalTransactionId(new byte[] {'g'});
        id.setBranchQualifier(new byte[] {'b'});
        connection.start();
        XASession session = connection.createXASession();
        MessageConsumer consumer = session.createConsumer(session.createQueue("xa.in"));
        XAResource resource = session.getXAResource();
        resource.start(id, XAResource.TMNOFLAGS);
        consumer.receive();
        send(session, "xa.out", session.createTextMessage("sent in the transaction"));
        for (String topic : new String[] {"xa.events", "news"}) {
            Message event = session.createTextMessage("published in the transaction");
            event.setStringProperty("region", "eu");
            session.createProducer(session.createTopic(topic)).send(event);
        }
        resource.end(id, XAResource.TMSUCCESS);
        resource.prepare(id);
        connection.close();
    }
}
