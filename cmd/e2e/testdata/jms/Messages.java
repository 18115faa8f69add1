import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import javax.jms.BytesMessage;
import javax.jms.DeliveryMode;
import javax.jms.MapMessage;
import javax.jms.Message;
import javax.jms.ObjectMessage;
import javax.jms.Session;
import javax.jms.StreamMessage;
import javax.jms.TextMessage;
import org.apache.activemq.ActiveMQConnectionFactory;

/** What is in a message comes out as it went in. */
class Messages extends Programs {
    static final String EMOJI = "\uD83D\uDE80 \u00e4\u20ac\0";

    static void list(Map<String, Program> all) {
        all.put("text", Messages::text);
        all.put("kinds", () -> kinds(false));
        all.put("compressed", () -> kinds(true));
    }

    static void text() throws Exception {
        Session s = session(connect());
        var queue = s.createQueue("jms.text");
        Message sent = s.createTextMessage("hello");
        s.createProducer(queue).send(sent);
        failOver();
        Message got = take(s.createConsumer(queue));
        same("hello", ((TextMessage) got).getText(), "text");
        same(sent.getJMSMessageID(), got.getJMSMessageID(), "JMSMessageID");
        same(sent.getJMSTimestamp(), got.getJMSTimestamp(), "JMSTimestamp");
        same(queue, got.getJMSDestination(), "JMSDestination");
        same(false, got.getJMSRedelivered(), "JMSRedelivered");
        same(null, got.getStringProperty("none"), "a property of a message that has none");
    }

    static void kinds(boolean compressed) throws Exception {
        ActiveMQConnectionFactory factory = factory();
        factory.setUseCompression(compressed);
        Session s = session(connect(factory));
        var queue = s.createQueue("jms." + name);
        var producer = s.createProducer(queue);
        List<Message> all = each(s);
        for (Message m : all) {
            properties(m);
            m.setJMSReplyTo(s.createTopic("replies"));
            m.setJMSCorrelationID(EMOJI.replace("\0", ""));
            m.setJMSType("kind");
            producer.send(m, DeliveryMode.PERSISTENT, 7, 3_600_000);
        }
        failOver();
        var consumer = s.createConsumer(queue);
        for (Message sent : all) {
            Message got = take(consumer);
            same(sent.getClass(), got.getClass(), "class");
            same(body(sent), body(got), sent.getClass().getSimpleName());
            for (Object property : Collections.list(sent.getPropertyNames())) {
                same(sent.getObjectProperty((String) property), got.getObjectProperty((String) property), (String) property);
            }
            same(sent.getJMSCorrelationID(), got.getJMSCorrelationID(), "JMSCorrelationID");
            same(sent.getJMSReplyTo(), got.getJMSReplyTo(), "JMSReplyTo");
            same("kind", got.getJMSType(), "JMSType");
            same(7, got.getJMSPriority(), "JMSPriority");
            same(sent.getJMSExpiration(), got.getJMSExpiration(), "JMSExpiration");
            same(DeliveryMode.PERSISTENT, got.getJMSDeliveryMode(), "JMSDeliveryMode");
        }
        producer.setDeliveryMode(DeliveryMode.NON_PERSISTENT);
        producer.send(s.createMessage());
        same(DeliveryMode.NON_PERSISTENT, take(consumer).getJMSDeliveryMode(), "JMSDeliveryMode");
    }

    static List<Message> each(Session s) throws Exception {
        BytesMessage bytes = s.createBytesMessage();
        bytes.writeBytes(new byte[] {0, -1, 10, 13});
        bytes.writeUTF("x".repeat(9000));
        MapMessage map = s.createMapMessage();
        map.setObject("null", null);
        map.setBoolean("boolean", true);
        map.setByte("byte", (byte) -1);
        map.setChar("char", '\u20ac');
        map.setShort("short", Short.MIN_VALUE);
        map.setInt("int", Integer.MIN_VALUE);
        map.setLong("long", Long.MIN_VALUE);
        map.setFloat("float", 1.5f);
        map.setDouble("double", -2.25);
        map.setString("string", "y".repeat(9000));
        map.setBytes("bytes", new byte[] {1, 0});
        StreamMessage stream = s.createStreamMessage();
        for (Object value : List.of(true, (byte) 2, 'c', (short) 3, 4, 5L, 6f, 7d, "text", new byte[] {8})) stream.writeObject(value);
        ObjectMessage object = s.createObjectMessage("an object");
        return List.of(s.createMessage(), s.createTextMessage(EMOJI + "z".repeat(9000)), s.createTextMessage(""), s.createTextMessage(),
            bytes, s.createBytesMessage(), map, s.createMapMessage(), stream, object, s.createObjectMessage());
    }

    static void properties(Message m) throws Exception {
        m.setBooleanProperty("boolean", true);
        m.setByteProperty("byte", (byte) 1);
        m.setShortProperty("short", (short) 2);
        m.setIntProperty("int", 3);
        m.setLongProperty("long", 1L << 40);
        m.setFloatProperty("float", 0.5f);
        m.setDoubleProperty("double", 0.1);
        m.setStringProperty("string", "\u00e4: a,b\nc");
        m.setStringProperty("empty", "");
        m.setObjectProperty("null", null);
    }

    /** What a program can read from a message, in an order. */
    static Object body(Message m) throws Exception {
        if (m instanceof TextMessage t) return t.getText();
        if (m instanceof ObjectMessage o) return o.getObject();
        List<Object> all = new ArrayList<>();
        if (m instanceof BytesMessage b) {
            b.reset();
            byte[] all1 = new byte[(int) b.getBodyLength()];
            b.readBytes(all1);
            return all1;
        } else if (m instanceof MapMessage map) {
            List<String> names = Collections.list(map.getMapNames());
            Collections.sort(names);
            for (String n : names) all.addAll(List.of(n, plain(map.getObject(n))));
        } else if (m instanceof StreamMessage stream) {
            stream.reset();
            for (int i = 0; i < 10; i++) all.add(plain(stream.readObject()));
        }
        return all;
    }

    /** A value that List can hold and compare. */
    static Object plain(Object value) {
        return value instanceof byte[] b ? java.util.Arrays.toString(b) : value == null ? "null" : value;
    }
}
