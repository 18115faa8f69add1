import java.io.*;
import java.net.*;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.*;
import javax.jms.*;
import javax.transaction.xa.*;
import org.apache.activemq.*;
import org.apache.activemq.broker.scheduler.CronParser;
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
    TimeZone.setDefault(TimeZone.getTimeZone("UTC")); // the zone of CronParser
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
  private MessageProducer asyncProducer;
  private Destination temporary;
  private boolean otherProcess; // the connection acts as if it belonged to another JVM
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
        } catch (XAException e) {
          result.put("outcome", "XAException " + e.errorCode);
          result.put("detail", String.valueOf(e.getMessage()));
        } catch (JMSException | InterruptedException | RuntimeException e) {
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

  private void execute(String op) throws JMSException, XAException, InterruptedException {
    switch (op) {
      case "connect" -> connect();
      case "send" -> send();
      case "subscribe" -> subscribe();
      case "receive" -> receive();
      case "browse" -> browse();
      case "await" -> await();
      case "ack" -> acknowledge();
      case "commit" -> session.commit();
      case "rollback" -> session.rollback();
      case "recover" -> session.recover();
      case "unsubscribe" -> closeConsumer();
      case "remove" -> session.unsubscribe(args.get("name"));
      case "disconnect" -> connection.close();
      case "xa-start" -> resource().start(xid(), XAResource.TMNOFLAGS);
      case "xa-end" -> resource().end(xid(), XAResource.TMSUCCESS);
      case "xa-prepare" -> resource().prepare(xid());
      case "xa-commit" -> commit();
      case "xa-rollback" -> rollback();
      case "xa-recover" -> listPrepared();
      case "cron" -> nextCronTime();
      default -> throw new Error("unknown operation " + op);
    }
    if (Set.of("commit", "rollback", "recover", "unsubscribe").contains(op)) unsettled.clear();
    // Most commands are asynchronous. A new producer costs a round trip, which orders them before the next step.
    if (!Set.of("connect", "send", "disconnect", "cron").contains(op)) session.createProducer(null).close();
  }

  private void connect() throws JMSException {
    boolean xa = "xa".equals(args.get("ack"));
    String uri = args.get("uri");
    ActiveMQConnectionFactory factory = xa ? new ActiveMQXAConnectionFactory(uri) : new ActiveMQConnectionFactory(uri);
    otherProcess = args.containsKey("other-process");
    if (otherProcess) factory.setConnectionIDPrefix("ID:other-process");
    factory.setTrustAllPackages(true);
    factory.setUseCompression(args.containsKey("compress"));
    factory.setOptimizeAcknowledge(args.containsKey("optimizeAcknowledge"));
    factory.setClientID(args.get("client-id"));
    factory.getRedeliveryPolicy().setInitialRedeliveryDelay(0);
    factory.getRedeliveryPolicy().setRedeliveryDelay(0);
    factory.getRedeliveryPolicy().setMaximumRedeliveries(number("maximumRedeliveries", 6));
    factory.setWatchTopicAdvisories(false);
    connection = (ActiveMQConnection) factory.createConnection(args.get("login"), args.get("passcode"));
    connection.start();
    if (xa) {
      session = ((XAConnection) connection).createXASession();
      return;
    }
    int mode = List.of("transacted", "auto", "client", "dups-ok", "individual").indexOf(args.getOrDefault("ack", "auto"));
    session = connection.createSession(mode == Session.SESSION_TRANSACTED, mode);
    // A connection with a blocked send cannot create a producer.
    asyncProducer = session.createProducer(null);
  }

  /** Validates a cron expression, and computes its next time, as the client and the broker do. */
  private void nextCronTime() throws JMSException {
    CronParser.validate(args.get("cron"));
    long next = CronParser.getNextScheduledTime(args.get("cron"), Instant.parse(args.get("after")).toEpochMilli());
    result.put("next", Instant.ofEpochMilli(next).toString());
  }

  private XAResource resource() {
    return ((XASession) session).getXAResource();
  }

  private XATransactionId xid() {
    XATransactionId xid = new XATransactionId();
    xid.setFormatId(1);
    xid.setGlobalTransactionId(args.get("global").getBytes(StandardCharsets.UTF_8));
    xid.setBranchQualifier(args.get("branch").getBytes(StandardCharsets.UTF_8));
    return xid;
  }

  /** Reports each prepared branch of the global transaction as a message whose label is the qualifier. */
  private void listPrepared() throws XAException {
    for (Xid xid : resource().recover(XAResource.TMSTARTRSCAN | XAResource.TMENDRSCAN)) {
      String global = new String(xid.getGlobalTransactionId(), StandardCharsets.UTF_8);
      String branch = new String(xid.getBranchQualifier(), StandardCharsets.UTF_8);
      if (global.equals(args.get("global"))) out.println(encode(Map.of("label", branch)));
    }
  }

  private void commit() throws JMSException, XAException {
    if (otherProcess) {
      decide(TransactionInfo.COMMIT_TWO_PHASE);
    } else {
      resource().commit(xid(), args.containsKey("one-phase"));
    }
  }

  private void rollback() throws JMSException, XAException {
    if (otherProcess) {
      decide(TransactionInfo.ROLLBACK);
    } else {
      resource().rollback(xid());
    }
  }

  /**
   * Decides a transaction like a recovery manager in another process. An XAResource sends the same command,
   * but also notifies the sessions of this JVM that took part in the transaction.
   */
  private void decide(byte decision) throws JMSException {
    ConnectionId id = connection.getConnectionInfo().getConnectionId();
    connection.syncSendPacket(new TransactionInfo(id, xid(), decision));
  }

  private int number(String key, int otherwise) {
    return args.containsKey(key) ? Integer.parseInt(args.get(key)) : otherwise;
  }

  private Destination destination(String key) throws JMSException {
    String name = args.get(key);
    if (name.equals("temp-queue://r")) return temporary != null ? temporary : (temporary = session.createTemporaryQueue());
    return ActiveMQDestination.createDestination(name, ActiveMQDestination.QUEUE_TYPE);
  }

  private void send() throws JMSException {
    javax.jms.Message m = newMessage(args.get("kind"), args.get("body"));
    m.setJMSCorrelationID(args.get("correlation-id"));
    m.setJMSType(args.get("type"));
    if (args.containsKey("reply-to")) m.setJMSReplyTo(destination("reply-to"));
    for (Map.Entry<String, String> e : args.entrySet()) {
      String[] typeAndName = e.getKey().split(" ", 2);
      if (typeAndName.length == 2) setProperty(m, typeAndName[0], typeAndName[1], e.getValue());
    }
    boolean async = args.containsKey("async");
    connection.setAlwaysSyncSend(!async);
    connection.setUseAsyncSend(async);
    Destination to = destination("destination");
    MessageProducer producer = async ? asyncProducer : session.createProducer(to);
    producer.setDisableMessageTimestamp(args.containsKey("no-timestamp"));
    int mode = args.get("persistent").equals("true") ? DeliveryMode.PERSISTENT : DeliveryMode.NON_PERSISTENT;
    producer.send(to, m, mode, number("priority", 4), number("ttl", 0));
    if (!async) producer.close();
    result.put("message-id", m.getJMSMessageID());
    result.put("timestamp", "" + m.getJMSTimestamp());
    result.put("expires", "" + m.getJMSExpiration());
  }

  /** Sets a property. A type with the prefix "raw" skips the checks of this client, which other clients lack. */
  private static void setProperty(javax.jms.Message m, String type, String name, String text) throws JMSException {
    if (!type.startsWith("raw")) {
      m.setObjectProperty(name, value(type, text));
      return;
    }
    try {
      ((ActiveMQMessage) m).setProperty(name, value(type.substring("raw".length()), text));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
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

  /** Waits up to "patience" ms until a queue holds "count" messages. */
  private void await() throws JMSException, InterruptedException {
    long deadline = System.currentTimeMillis() + number("patience", 0);
    while (System.currentTimeMillis() < deadline) {
      QueueBrowser browser = session.createBrowser((javax.jms.Queue) destination("destination"));
      Enumeration<?> messages = browser.getEnumeration();
      long count = Collections.list(messages).stream().filter(Objects::nonNull).count();
      browser.close();
      if (count >= number("count", 0)) return;
      Thread.sleep(100);
    }
    result.put("outcome", "timeout");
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
