import java.io.*;
import java.net.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import javax.jms.*;
import org.apache.activemq.*;
import org.apache.activemq.command.*;

/**
 * Executes the JMS steps of the differential test. The program prints its port, and exits at the end of
 * its input. Each socket controls one JMS connection with one session and at most one consumer.
 *
 * <p>A request is one line of URL-encoded arguments. The response has one such line for each received
 * message, and ends with a line that has the key "outcome".
 */
public class Agent {
  public static void main(String[] args) throws Exception {
    ServerSocket listener = new ServerSocket(0, 1000, InetAddress.getLoopbackAddress());
    System.out.println(listener.getLocalPort());
    new Thread(() -> {
      try {
        System.in.read();
      } catch (IOException e) {
        e.printStackTrace();
      }
      Runtime.getRuntime().halt(0);
    }).start();
    while (true) {
      Socket socket = listener.accept();
      socket.setTcpNoDelay(true);
      new Thread(() -> new Agent().serve(socket)).start();
    }
  }

  private ActiveMQConnection connection;
  private Session session;
  private MessageConsumer consumer;
  private Destination temporary;
  private final List<javax.jms.Message> unsettled = new ArrayList<>();
  private Map<String, String> args;
  private Map<String, String> result;
  private PrintWriter out;

  private void serve(Socket socket) {
    try (socket) {
      BufferedReader in = new BufferedReader(new InputStreamReader(socket.getInputStream()));
      out = new PrintWriter(socket.getOutputStream());
      for (String line; (line = in.readLine()) != null; out.flush()) {
        args = decode(line);
        result = new TreeMap<>(Map.of("outcome", "ok"));
        try {
          execute(args.get("op"));
        } catch (JMSException | RuntimeException e) {
          result.put("outcome", e.getClass().getSimpleName());
          result.put("detail", String.valueOf(e.getMessage()));
        }
        out.println(encode(result));
      }
      if (connection != null) connection.close();
    } catch (IOException | JMSException e) {
      e.printStackTrace();
    }
  }

  private void execute(String op) throws JMSException {
    switch (op) {
      case "connect" -> connect();
      case "send" -> send();
      case "subscribe" -> subscribe();
      case "receive" -> receive();
      case "browse" -> browse();
      case "ack" -> acknowledge();
      case "commit" -> session.commit();
      case "rollback" -> session.rollback();
      case "recover" -> session.recover();
      case "unsubscribe" -> closeConsumer();
      case "remove" -> session.unsubscribe(args.get("name"));
      case "disconnect" -> connection.close();
      default -> throw new Error("unknown operation " + op);
    }
    if (Set.of("commit", "rollback", "recover", "unsubscribe").contains(op)) unsettled.clear();
    // Most commands are asynchronous. A new producer costs a round trip, which orders them before the next step.
    if (!Set.of("connect", "send", "disconnect").contains(op)) session.createProducer(null).close();
  }

  private void connect() throws JMSException {
    ActiveMQConnectionFactory factory = new ActiveMQConnectionFactory(args.get("uri"));
    factory.setAlwaysSyncSend(true);
    factory.setTrustAllPackages(true);
    factory.setUseCompression(args.containsKey("compress"));
    factory.setOptimizeAcknowledge(args.containsKey("optimizeAcknowledge"));
    factory.setClientID(args.get("client-id"));
    factory.getRedeliveryPolicy().setInitialRedeliveryDelay(0);
    factory.getRedeliveryPolicy().setRedeliveryDelay(0);
    factory.getRedeliveryPolicy().setMaximumRedeliveries(number("maximumRedeliveries", 6));
    factory.setWatchTopicAdvisories(false);
    connection = (ActiveMQConnection) factory.createConnection();
    connection.start();
    int mode = List.of("transacted", "auto", "client", "dups-ok", "individual").indexOf(args.getOrDefault("ack", "auto"));
    session = connection.createSession(mode == Session.SESSION_TRANSACTED, mode);
  }

  private int number(String key, int otherwise) {
    return args.containsKey(key) ? Integer.parseInt(args.get(key)) : otherwise;
  }

  private Destination destination(String key) throws JMSException {
    String name = args.get(key);
    if (name.startsWith("temp-queue://")) return temporary != null ? temporary : (temporary = session.createTemporaryQueue());
    return ActiveMQDestination.createDestination(name, ActiveMQDestination.QUEUE_TYPE);
  }

  private void send() throws JMSException {
    javax.jms.Message m = newMessage(args.get("kind"), args.get("body"));
    m.setJMSCorrelationID(args.get("correlation-id"));
    m.setJMSType(args.get("type"));
    if (args.containsKey("reply-to")) m.setJMSReplyTo(destination("reply-to"));
    for (Map.Entry<String, String> e : args.entrySet()) {
      String[] typeAndName = e.getKey().split(" ", 2);
      if (typeAndName.length == 2) m.setObjectProperty(typeAndName[1], value(typeAndName[0], e.getValue()));
    }
    MessageProducer producer = session.createProducer(destination("destination"));
    producer.setDisableMessageTimestamp(args.containsKey("no-timestamp"));
    int mode = args.get("persistent").equals("true") ? DeliveryMode.PERSISTENT : DeliveryMode.NON_PERSISTENT;
    producer.send(m, mode, number("priority", 4), number("ttl", 0));
    producer.close();
    result.put("message-id", m.getJMSMessageID());
    result.put("timestamp", "" + m.getJMSTimestamp());
    result.put("expires", "" + m.getJMSExpiration());
  }

  private static Object value(String type, String text) {
    return switch (type) {
      case "Boolean" -> Boolean.valueOf(text);
      case "Byte" -> Byte.valueOf(text);
      case "Short" -> Short.valueOf(text);
      case "Integer" -> Integer.valueOf(text);
      case "Long" -> Long.valueOf(text);
      case "Float" -> Float.valueOf(text);
      case "Double" -> Double.valueOf(text);
      case "null" -> null;
      default -> text;
    };
  }

  /** Returns a message with the given body in base64. A null body leaves the message empty. */
  private javax.jms.Message newMessage(String kind, String body) throws JMSException {
    byte[] bytes = body == null ? null : Base64.getDecoder().decode(body);
    String text = body == null ? null : new String(bytes, StandardCharsets.UTF_8);
    List<Object> values = body == null ? List.of() : List.of(text, bytes, true, 'c', (byte) -1, (short) 2, 3, 1L << 40, 0.1f, 1e21);
    switch (kind) {
      case "text":
        return session.createTextMessage(text);
      case "object":
        return session.createObjectMessage(text);
      case "bytes":
        BytesMessage b = session.createBytesMessage();
        if (bytes != null) b.writeBytes(bytes);
        return b;
      case "map":
        MapMessage map = session.createMapMessage();
        for (Object v : values) map.setObject(v.getClass().getSimpleName(), v);
        return map;
      case "stream":
        StreamMessage stream = session.createStreamMessage();
        for (Object v : values) stream.writeObject(v);
        return stream;
      default:
        return session.createMessage();
    }
  }

  private void subscribe() throws JMSException {
    Destination d = destination("destination");
    boolean noLocal = args.containsKey("noLocal");
    consumer = args.containsKey("name")
        ? session.createDurableSubscriber((Topic) d, args.get("name"), args.get("selector"), noLocal)
        : session.createConsumer(d, args.get("selector"), noLocal);
  }

  private void closeConsumer() throws JMSException {
    if (consumer != null) consumer.close();
    consumer = null;
  }

  /** Waits "patience" ms for each of the first "expect" messages, and "quiet" ms for each further one. */
  private void receive() throws JMSException {
    for (int n = 0; consumer != null && n < number("limit", 1000); n++) {
      javax.jms.Message m = consumer.receive(number(n < number("expect", 0) ? "patience" : "quiet", 0));
      if (m == null) return;
      unsettled.add(m);
      out.println(encode(describe(m)));
    }
  }

  private void browse() throws JMSException {
    QueueBrowser browser = session.createBrowser((javax.jms.Queue) destination("destination"), args.get("selector"));
    for (Enumeration<?> e = browser.getEnumeration(); e.hasMoreElements(); ) {
      javax.jms.Message m = (javax.jms.Message) e.nextElement();
      if (m != null) out.println(encode(describe(m)));
    }
    browser.close();
  }

  /** Acknowledges the message with the given index, or all messages. */
  private void acknowledge() throws JMSException {
    if (args.containsKey("index") && !unsettled.isEmpty()) {
      unsettled.remove(number("index", 0) % unsettled.size()).acknowledge();
      return;
    }
    while (!unsettled.isEmpty()) unsettled.remove(0).acknowledge();
  }

  /** Returns all fields that an application can read. Headers have their STOMP names. */
  private static Map<String, String> describe(javax.jms.Message received) throws JMSException {
    ActiveMQMessage m = (ActiveMQMessage) received;
    Map<String, Object> fields = new TreeMap<>();
    fields.put("class", m.getClass().getSimpleName());
    fields.put("message-id", m.getJMSMessageID());
    fields.put("destination", m.getJMSDestination());
    fields.put("original-destination", m.getOriginalDestination());
    fields.put("reply-to", m.getJMSReplyTo());
    fields.put("correlation-id", m.getJMSCorrelationID());
    fields.put("type", m.getJMSType());
    fields.put("persistent", m.getJMSDeliveryMode() == DeliveryMode.PERSISTENT);
    fields.put("priority", m.getJMSPriority());
    fields.put("timestamp", m.getJMSTimestamp());
    fields.put("expires", m.getJMSExpiration());
    fields.put("redelivered", m.getJMSRedelivered());
    fields.put("broker-in-time", m.getBrokerInTime());
    List<String> names = new ArrayList<>(List.of("JMSXDeliveryCount", "JMSXGroupID", "JMSXGroupSeq", "JMSXGroupFirstForConsumer", "JMSXUserID"));
    for (Enumeration<?> e = m.getPropertyNames(); e.hasMoreElements(); ) names.add((String) e.nextElement());
    for (String name : names) fields.put("property " + name, typed(m.getObjectProperty(name)));
    try {
      fields.put("body", body(m));
    } catch (JMSException e) {
      fields.put("body", "unreadable");
    }
    Map<String, String> text = new TreeMap<>();
    fields.forEach((name, value) -> {
      if (value != null) text.put(name, value.toString());
    });
    return text;
  }

  private static Object body(javax.jms.Message m) throws JMSException {
    if (m instanceof TextMessage text) return text.getText();
    if (m instanceof ObjectMessage object) return object.getObject();
    List<String> values = new ArrayList<>();
    if (m instanceof BytesMessage b) {
      byte[] bytes = new byte[(int) b.getBodyLength()];
      b.readBytes(bytes);
      return typed(bytes);
    } else if (m instanceof MapMessage map) {
      for (Enumeration<?> e = map.getMapNames(); e.hasMoreElements(); ) {
        String name = (String) e.nextElement();
        values.add(name + "=" + typed(map.getObject(name)));
      }
      Collections.sort(values);
    } else if (m instanceof StreamMessage stream) {
      try {
        while (true) values.add(typed(stream.readObject()));
      } catch (MessageEOFException end) {
        return values;
      }
    }
    return values;
  }

  private static String typed(Object v) {
    if (v == null) return null;
    return v.getClass().getSimpleName() + " " + (v instanceof byte[] bytes ? Base64.getEncoder().encodeToString(bytes) : v);
  }

  private static Map<String, String> decode(String line) {
    Map<String, String> fields = new TreeMap<>();
    for (String pair : line.split("&")) {
      String[] p = pair.split("=", 2);
      fields.put(URLDecoder.decode(p[0], StandardCharsets.UTF_8), URLDecoder.decode(p[1], StandardCharsets.UTF_8));
    }
    return fields;
  }

  private static String encode(Map<String, String> fields) {
    StringJoiner line = new StringJoiner("&");
    fields.forEach((k, v) -> line.add(URLEncoder.encode(k, StandardCharsets.UTF_8) + "=" + URLEncoder.encode(v, StandardCharsets.UTF_8)));
    return line.toString();
  }
}
