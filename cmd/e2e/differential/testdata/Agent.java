import java.io.*;
import java.net.*;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.*;
import java.util.concurrent.*;
import javax.jms.*;
import javax.transaction.xa.*;
import org.apache.activemq.*;
import org.apache.activemq.broker.scheduler.CronParser;
import org.apache.activemq.command.*;
import org.apache.activemq.jms.pool.*;
import org.apache.activemq.transport.DefaultTransportListener;
import org.springframework.jms.connection.*;
import org.springframework.jms.listener.*;

/**
 * Executes the JMS steps of the differential test. The program prints its port, and exits at the end of
 * its input. Each socket controls one JMS connection with one session and at most one consumer.
 * A listener has a session of its own.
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

  private ConnectionFactory factory;
  private Connection shared; // as the factory has returned it
  private ActiveMQConnection connection; // without the wrapper of a pool
  private volatile Throwable poolError; // the error after which a pool closes the connection
  private Session session;
  private MessageConsumer consumer;
  private AbstractMessageListenerContainer container;
  private BlockingQueue<javax.jms.Message> heard; // the messages of a listener, or null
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
        if (poolError != null && !args.get("op").equals("connect")) {
          result.put("outcome", "closed");
          result.put("detail", poolError.toString());
        }
        out.println(encode(result));
      }
      disconnect();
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
      case "try-commit" -> tryCommit();
      case "rollback" -> session.rollback();
      case "recover" -> session.recover();
      case "unsubscribe" -> closeConsumer();
      case "remove" -> session.unsubscribe(args.get("name"));
      case "disconnect" -> disconnect();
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
    if (!Set.of("connect", "send", "disconnect", "cron").contains(op)) unwrap(session).createProducer(null).close();
  }

  /** Returns the session without the wrapper of a pool, which would reuse a producer. */
  private static Session unwrap(Session session) throws JMSException {
    return switch (session) {
      case PooledSession pooled -> pooled.getInternalSession();
      case SessionProxy cached -> cached.getTargetSession();
      default -> session;
    };
  }

  private void tryCommit() throws JMSException {
    try {
      session.commit();
    } catch (TransactionRolledBackException e) {
      result.put("detail", e.getMessage());
    }
  }

  private void disconnect() throws JMSException {
    if (container != null) closeConsumer();
    if (factory instanceof PooledConnectionFactory pool) pool.stop();
    if (factory instanceof CachingConnectionFactory cache) cache.destroy();
    if (connection != null) connection.close();
  }

  /** Wraps a factory in the pool that the argument "factory" names, and records the errors that reach the pool. */
  private ConnectionFactory pool(ActiveMQConnectionFactory target) {
    String kind = args.getOrDefault("factory", "bare");
    if (kind.equals("bare")) return target;
    target.setTransportListener(new DefaultTransportListener() {
      @Override
      public void onCommand(Object command) {
        if (command instanceof ConnectionError error) poolError = error.getException();
      }

      @Override
      public void onException(IOException error) {
        poolError = error;
      }
    });
    if (kind.equals("pooled")) {
      PooledConnectionFactory pool = new PooledConnectionFactory();
      pool.setConnectionFactory(target);
      return pool;
    }
    CachingConnectionFactory cache = new CachingConnectionFactory(target);
    cache.setCacheConsumers(false); // the step "unsubscribe" must end the subscription
    return cache;
  }

  private void connect() throws JMSException {
    boolean xa = "xa".equals(args.get("ack"));
    String uri = args.get("uri");
    ActiveMQConnectionFactory target = xa ? new ActiveMQXAConnectionFactory(uri) : new ActiveMQConnectionFactory(uri) {
      @Override
      protected ActiveMQConnection createActiveMQConnection(String user, String password) throws JMSException {
        return connection = super.createActiveMQConnection(user, password);
      }
    };
    otherProcess = args.containsKey("other-process");
    if (otherProcess) target.setConnectionIDPrefix("ID:other-process");
    target.setTrustAllPackages(true);
    target.setUseCompression(args.containsKey("compress"));
    target.setOptimizeAcknowledge(args.containsKey("optimizeAcknowledge"));
    target.setClientID(args.get("client-id"));
    target.setUserName(args.get("login"));
    target.setPassword(args.get("passcode"));
    target.getRedeliveryPolicy().setInitialRedeliveryDelay(0);
    target.getRedeliveryPolicy().setRedeliveryDelay(0);
    target.getRedeliveryPolicy().setMaximumRedeliveries(number("maximumRedeliveries", 6));
    target.setWatchTopicAdvisories(false);
    factory = pool(target);
    shared = factory.createConnection();
    if (xa) connection = (ActiveMQConnection) shared;
    shared.start();
    if (xa) {
      session = ((XAConnection) connection).createXASession();
      return;
    }
    int mode = List.of("transacted", "auto", "client", "dups-ok", "individual").indexOf(args.getOrDefault("ack", "auto"));
    session = shared.createSession(mode == Session.SESSION_TRANSACTED, mode);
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
    javax.jms.Message m = args.containsKey("size")
        ? session.createTextMessage("x".repeat(number("size", 0)))
        : newMessage(args.get("kind"), args.get("body"));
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
    for (int i = 0; i < number("copies", 1); i++) producer.send(to, m, mode, number("priority", 4), number("ttl", 0));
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

  private void subscribe() throws JMSException, InterruptedException {
    Destination d = destination("destination");
    String listener = args.get("listener");
    heard = listener == null ? null : new LinkedBlockingQueue<>();
    switch (listener) {
      case null -> consumer = createConsumer(session, d);
      case "plain" -> {
        consumer = createConsumer(shared.createSession(false, Session.AUTO_ACKNOWLEDGE), d);
        consumer.setMessageListener(heard::add);
      }
      case "simple" -> startContainer(new SimpleMessageListenerContainer(), d);
      default -> {
        DefaultMessageListenerContainer polling = new DefaultMessageListenerContainer();
        polling.setReceiveTimeout(50);
        startContainer(polling, d);
        long deadline = System.currentTimeMillis() + number("patience", 0);
        while (!polling.isRegisteredWithDestination()) {
          if (System.currentTimeMillis() > deadline) throw new JMSException("the container has not subscribed");
          Thread.sleep(5);
        }
      }
    }
  }

  private MessageConsumer createConsumer(Session in, Destination d) throws JMSException {
    boolean noLocal = args.containsKey("noLocal");
    return args.containsKey("name")
        ? in.createDurableSubscriber((Topic) d, args.get("name"), args.get("selector"), noLocal)
        : in.createConsumer(d, args.get("selector"), noLocal);
  }

  private void startContainer(AbstractMessageListenerContainer created, Destination d) {
    container = created;
    container.setConnectionFactory(factory);
    container.setDestination(d);
    container.setMessageSelector(args.get("selector"));
    if (args.containsKey("name")) container.setDurableSubscriptionName(args.get("name"));
    container.setMessageListener((MessageListener) heard::add);
    container.afterPropertiesSet();
    container.start();
  }

  private void closeConsumer() throws JMSException {
    if (consumer != null) consumer.close();
    if (container != null) container.shutdown();
    consumer = null;
    container = null;
    heard = null;
  }

  /** Waits "patience" ms for each of the first "expect" messages, and "quiet" ms for each further one. */
  private void receive() throws JMSException, InterruptedException {
    for (int n = 0; (consumer != null || heard != null) && n < number("limit", 1000); n++) {
      int millis = number(n < number("expect", 0) ? "patience" : "quiet", 0);
      javax.jms.Message m = heard != null ? heard.poll(millis, TimeUnit.MILLISECONDS) : consumer.receive(millis);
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
