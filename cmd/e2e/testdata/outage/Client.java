import java.util.Scanner;
import javax.jms.JMSException;
import javax.jms.Session;
import javax.jms.TextMessage;
import org.apache.activemq.ActiveMQConnectionFactory;

/**
 * Sends each line of standard input to a queue, and consumes that queue on the same connection.
 * Prints "confirmed BODY" and "received BODY", like the client examples.
 * Usage: Client URI QUEUE TRUST_STORE
 */
public class Client {
    public static void main(String[] args) throws JMSException {
        System.setProperty("javax.net.ssl.trustStore", args[2]);
        System.setProperty("javax.net.ssl.trustStorePassword", "changeit");
        var connection = new ActiveMQConnectionFactory(args[0]).createConnection();
        var consumerSession = connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
        var queue = consumerSession.createQueue(args[1]);
        consumerSession.createConsumer(queue).setMessageListener(message -> {
            try {
                System.out.println("received " + ((TextMessage) message).getText());
            } catch (JMSException e) {
                e.printStackTrace();
            }
        });
        connection.start();

        var session = connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
        var producer = session.createProducer(queue);
        for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
            String body = lines.nextLine();
            producer.send(session.createTextMessage(body));
            System.out.println("confirmed " + body);
        }
    }
}
