package shop;

import org.springframework.boot.CommandLineRunner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.jms.annotation.JmsListener;
import org.springframework.jms.core.JmsTemplate;
import org.springframework.jms.support.JmsHeaders;
import org.springframework.messaging.handler.annotation.Header;

/**
 * An application as Spring Boot's starter makes it: it sends orders and hears
 * them. Which broker it has is a setting, SPRING_ACTIVEMQ_BROKER_URL. Its only
 * argument is the number of orders.
 */
@SpringBootApplication
public class Application {
    public static void main(String[] args) {
        SpringApplication.run(Application.class, args);
    }

    @Bean
    CommandLineRunner orders(JmsTemplate jms) {
        return args -> {
            for (int i = 0; i < Integer.parseInt(args[0]); i++) jms.convertAndSend("orders", "order " + i);
            System.out.println("sent");
        };
    }

    @JmsListener(destination = "orders")
    void hear(String order, @Header(JmsHeaders.REDELIVERED) boolean redelivered) {
        System.out.println("heard " + order + (redelivered ? " (redelivered)" : ""));
    }
}
