package example;

import java.util.List;
import org.springframework.context.annotation.Configuration;
import org.springframework.messaging.simp.config.MessageBrokerRegistry;
import org.springframework.web.socket.config.annotation.EnableWebSocketMessageBroker;
import org.springframework.web.socket.config.annotation.StompEndpointRegistry;
import org.springframework.web.socket.config.annotation.WebSocketMessageBrokerConfigurer;

/** Accepts STOMP over WebSocket at /stomp, and relays /queue and /topic to a Baton cluster. */
@Configuration
@EnableWebSocketMessageBroker
class RelayConfig implements WebSocketMessageBrokerConfigurer {
    @Override
    public void registerStompEndpoints(StompEndpointRegistry registry) {
        registry.addEndpoint("/stomp");
        registry.setPreserveReceiveOrder(true);
    }

    @Override
    public void configureMessageBroker(MessageBrokerRegistry registry) {
        String brokers = env("BROKERS", "127.0.0.1:61613,127.0.0.1:61623,127.0.0.1:61633");
        // Spring always sends a login. A cluster without a users file accepts any login.
        String user = env("BROKER_USER", "guest");
        String password = env("BROKER_PASSWORD", "guest");

        registry.setApplicationDestinationPrefixes("/app");
        registry.setPreservePublishOrder(true);
        registry.enableStompBrokerRelay("/queue", "/topic")
                .setTcpClient(new LeaderClient(List.of(brokers.split(",")), env("TLS_CA", "")))
                .setSystemLogin(user).setSystemPasscode(password)
                .setClientLogin(user).setClientPasscode(password)
                .setSystemHeartbeatSendInterval(2000).setSystemHeartbeatReceiveInterval(2000);
    }

    // Unlike @Value, System.getenv does not expand "${" or "#{" in a password.
    private static String env(String name, String fallback) {
        String value = System.getenv(name);
        return value == null || value.isEmpty() ? fallback : value;
    }
}
