package example;

import java.nio.charset.StandardCharsets;
import java.util.Scanner;
import javax.net.ssl.SSLContext;
import org.springframework.boot.CommandLineRunner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.ssl.SslBundle;
import org.springframework.boot.ssl.pem.PemSslStoreBundle;
import org.springframework.boot.ssl.pem.PemSslStoreDetails;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Profile;
import org.springframework.jms.annotation.JmsListener;
import org.springframework.jms.core.JmsTemplate;
import org.springframework.jms.support.JmsHeaders;
import org.springframework.messaging.Message;
import org.springframework.stereotype.Component;

/**
 * With the profile "produce", sends each line of standard input to the queue "tasks".
 * With "consume", prints and acknowledges the messages of that queue.
 */
@SpringBootApplication
public class Application {
    static void main(String[] args) {
        String caFile = System.getenv().getOrDefault("TLS_CA", "");
        if (!caFile.isEmpty()) { // The JVM then trusts only these CA certificates. ssl:// addresses use them.
            var stores = new PemSslStoreBundle(null, PemSslStoreDetails.forCertificate("file:" + caFile));
            SSLContext.setDefault(SslBundle.of(stores).createSslContext());
        }
        SpringApplication.run(Application.class, args);
    }

    @Bean
    @Profile("produce")
    CommandLineRunner producer(JmsTemplate jms, ApplicationContext context) {
        return _ -> {
            for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
                String body = lines.nextLine();
                // This call blocks until the message is confirmed. After a reconnect, the library
                // resends it with the same JMSMessageID, which Baton uses as the deduplication ID.
                jms.convertAndSend("tasks", body);
                IO.println("confirmed " + body);
            }
            System.exit(SpringApplication.exit(context));
        };
    }

    @Component
    @Profile("consume")
    static class Consumer {
        @JmsListener(destination = "tasks")
        void receive(Message<?> message) {
            // A STOMP message with a content-length header arrives as bytes.
            Object body = message.getPayload() instanceof byte[] bytes
                    ? new String(bytes, StandardCharsets.UTF_8) : message.getPayload();
            boolean redelivered = message.getHeaders().get(JmsHeaders.REDELIVERED, Boolean.class);
            IO.println("received " + body + (redelivered ? " (redelivered)" : ""));
        }
    }
}
