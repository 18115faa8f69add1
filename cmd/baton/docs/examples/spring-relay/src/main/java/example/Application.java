package example;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.messaging.handler.annotation.MessageMapping;
import org.springframework.messaging.simp.SimpMessagingTemplate;
import org.springframework.messaging.simp.annotation.SendToUser;
import org.springframework.stereotype.Controller;

/** A chat server. Browsers send to /app/chat, and subscribe to /topic/chat and /user/queue/session.reply. */
@SpringBootApplication
public class Application {
    static void main(String[] args) {
        SpringApplication.run(Application.class, args);
    }

    @Controller
    static class Chat {
        private final SimpMessagingTemplate broker;

        Chat(SimpMessagingTemplate broker) {
            this.broker = broker;
        }

        // Spring sends the reply to /queue/session.reply-userID, where ID identifies the browser session.
        @MessageMapping("/chat")
        @SendToUser(destinations = "/queue/session.reply", broadcast = false)
        String publish(String text) {
            // This call uses the system session, and throws an exception while that session is disconnected.
            // It requests no receipt, so a failover can lose the message after the call returns.
            broker.convertAndSend("/topic/chat", text);
            return "sent " + text;
        }
    }
}
