// With the argument "produce", this program sends each line of standard input to the queue "tasks".
// With "consume", it prints and acknowledges the messages of that queue.

import jakarta.jms.BytesMessage;
import jakarta.jms.Connection;
import jakarta.jms.JMSException;
import jakarta.jms.Message;
import jakarta.jms.MessageConsumer;
import jakarta.jms.MessageProducer;
import jakarta.jms.Session;
import jakarta.jms.TextMessage;
import org.apache.activemq.ActiveMQConnectionFactory;

// connectionTimeout limits the wait for a host that is down.
final String BROKERS = System.getenv().getOrDefault("BROKERS",
        "tcp://127.0.0.1:61616?connectionTimeout=2000,"
        + "tcp://127.0.0.1:61626?connectionTimeout=2000,"
        + "tcp://127.0.0.1:61636?connectionTimeout=2000");

// The failover transport reconnects.
final String URI = "failover:(" + BROKERS + ")?maxReconnectDelay=500";

void main(String[] args) throws Exception {
    String caFile = System.getenv().getOrDefault("TLS_CA", "");
    if (!caFile.isEmpty()) {
        trust(caFile);
    }
    try (Connection connection = new ActiveMQConnectionFactory(URI)
            .createConnection(System.getenv("BROKER_USER"), System.getenv("BROKER_PASSWORD"))) {
        connection.start();
        Session session = connection.createSession(false, Session.CLIENT_ACKNOWLEDGE);
        switch (String.join(" ", args)) {
            case "produce" -> produce(session);
            case "consume" -> consume(session);
            default -> throw new IllegalArgumentException("usage: Tasks produce|consume");
        }
    }
}

// Makes the JVM trust only the CA certificates of a PEM file. ssl:// addresses use them.
void trust(String caFile) throws GeneralSecurityException, IOException {
    KeyStore store = KeyStore.getInstance("PKCS12");
    store.load(null, null);
    try (var pem = new FileInputStream(caFile)) {
        for (var ca : CertificateFactory.getInstance("X.509").generateCertificates(pem)) {
            store.setCertificateEntry("ca" + store.size(), ca);
        }
    }
    var trust = TrustManagerFactory.getInstance("PKIX");
    trust.init(store);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(null, trust.getTrustManagers(), null);
    SSLContext.setDefault(context);
}

void produce(Session session) throws JMSException {
    MessageProducer producer = session.createProducer(session.createQueue("tasks"));
    for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
        String body = lines.nextLine();
        // send blocks until the message is confirmed. After a reconnect, the library resends
        // it with the same JMSMessageID, which Baton uses as the deduplication ID.
        producer.send(session.createTextMessage(body));
        IO.println("confirmed " + body);
    }
}

void consume(Session session) throws JMSException {
    MessageConsumer consumer = session.createConsumer(session.createQueue("tasks"));
    for (Message message; (message = consumer.receive()) != null; ) {
        IO.println("received " + text(message));
        message.acknowledge(); // Acknowledge only after the work is done.
    }
}

// A STOMP message with a content-length header arrives as a BytesMessage.
String text(Message message) throws JMSException {
    if (message instanceof BytesMessage bytes) {
        byte[] body = new byte[(int) bytes.getBodyLength()];
        bytes.readBytes(body);
        return new String(body, StandardCharsets.UTF_8);
    }
    return ((TextMessage) message).getText();
}
