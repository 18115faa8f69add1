import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import javax.jms.*;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.command.ActiveMQMessage;

/**
 * Bodies URI QUEUE: sends each kind of body with and without compression, and prints the lines of
 * bodies.txt. For the client of ActiveMQ 6, change the import to jakarta.jms.
 */
public class Bodies {
    public static void main(String[] args) throws Exception {
        for (boolean compress : new boolean[] {false, true}) {
            var factory = new ActiveMQConnectionFactory(args[0]);
            factory.setUseCompression(compress);
            factory.setCopyMessageOnSend(false);
            Connection c = factory.createConnection();
            Session s = c.createSession(false, Session.AUTO_ACKNOWLEDGE);
            MessageProducer producer = s.createProducer(s.createQueue(args[1]));
            for (var e : messages(s).entrySet()) {
                var m = (ActiveMQMessage) e.getValue();
                m.setStringProperty("name", e.getKey());
                producer.send(m);
                var b = m.getContent();
                String hex = b == null || b.length == 0 ? "-" : HexFormat.of().formatHex(b.data, b.offset, b.offset + b.length);
                if (hex.length() < 2000) { // long bodies are recorded only in their compressed form
                    System.out.println(e.getKey() + " " + m.getDataStructureType() + " " + m.isCompressed() + " " + hex);
                }
            }
            c.close();
        }
    }

    static Map<String, Message> messages(Session s) throws JMSException {
        Map<String, Message> all = new LinkedHashMap<>();
        all.put("message", s.createMessage());
        all.put("text-null", s.createTextMessage());
        all.put("text-empty", s.createTextMessage(""));
        all.put("text-nul", s.createTextMessage("a\0b"));
        all.put("text-supplementary", s.createTextMessage("\u00e4\u20ac\uD83D\uDE80"));
        all.put("text-surrogates", s.createTextMessage("\uDE80a\uD83D"));
        all.put("text-long", s.createTextMessage("\u20ac".repeat(70_000)));
        all.put("bytes-null", s.createBytesMessage());
        for (int size : new int[] {0, 1, 11, 1028, 1500, 70_000}) {
            BytesMessage m = s.createBytesMessage();
            m.writeBytes("x".repeat(size).getBytes());
            all.put("bytes-" + size, m);
        }
        all.put("map-empty", s.createMapMessage());
        MapMessage map = s.createMapMessage();
        StreamMessage stream = s.createStreamMessage();
        Object[] values = {null, true, (byte) -1, '\u20ac', (short) 2, 3, Long.MIN_VALUE, 1.5f, 1e10, "a\0<\uD83D\uDE80\uD83D", new byte[] {1, -1}};
        for (int i = 0; i < values.length; i++) {
            map.setObject(String.valueOf((char) ('a' + i)), values[i]);
            stream.writeObject(values[i]);
        }
        all.put("map", map);
        MapMessage nested = s.createMapMessage();
        nested.setObject("a", List.of(1, "x", Map.of("k", "\uD83D\uDE80"), List.of()));
        all.put("map-nested", nested);
        all.put("stream-empty", s.createStreamMessage());
        all.put("stream", stream);
        all.put("object-null", s.createObjectMessage());
        all.put("object", s.createObjectMessage("x"));
        return all;
    }
}
