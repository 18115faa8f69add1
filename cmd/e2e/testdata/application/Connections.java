import java.io.IOException;
import java.util.function.Predicate;
import javax.jms.Connection;
import javax.jms.ConnectionFactory;
import javax.jms.Destination;
import javax.jms.JMSException;
import javax.jms.Message;
import javax.jms.Session;
import org.apache.activemq.ActiveMQConnection;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.command.ConnectionError;
import org.apache.activemq.jms.pool.PooledConnectionFactory;
import org.apache.activemq.transport.DefaultTransportListener;
import org.springframework.jms.connection.CachingConnectionFactory;
import org.springframework.jms.listener.AbstractMessageListenerContainer;
import org.springframework.jms.listener.DefaultMessageListenerContainer;
import org.springframework.jms.listener.SessionAwareMessageListener;
import org.springframework.jms.listener.SimpleMessageListenerContainer;

/**
 * The connection factory and the listener container of one client; see jmsFactory in application_framework_test.go.
 *
 * <p>Both pools close their connection after any error for its ExceptionListener. This class prints "error CLIENT TEXT" for each
 * such error, with any factory. It sets no ExceptionListener, which would replace that of PooledConnectionFactory.
 */
class Connections extends DefaultTransportListener implements AutoCloseable {
    static final int POLL_MS = 100;

    final String name;
    /** Holds the client's settings. Change them before the call of open. */
    final ActiveMQConnectionFactory settings;
    /** The factory that the application uses. */
    final ConnectionFactory factory;
    /** The first connection to the broker, without the wrapper of a pool. */
    volatile ActiveMQConnection physical;
    /** Selects the errors that the application causes. They are only noted. */
    volatile Predicate<Throwable> isExpected = error -> false;

    Connections(String uri, String name, String kind) {
        this.name = name;
        settings = new ActiveMQConnectionFactory(uri) {
            @Override
            protected ActiveMQConnection createActiveMQConnection(String user, String password) throws JMSException {
                ActiveMQConnection created = super.createActiveMQConnection(user, password);
                if (physical == null) {
                    physical = created;
                }
                return created;
            }
        };
        settings.setTransportListener(this);
        factory = switch (kind) {
            case "bare" -> settings;
            case "pooled" -> {
                PooledConnectionFactory pool = new PooledConnectionFactory();
                pool.setConnectionFactory(settings);
                yield pool;
            }
            case "caching" -> {
                CachingConnectionFactory cache = new CachingConnectionFactory(settings);
                cache.setCacheConsumers(false); // an unused consumer in the cache keeps its prefetched messages, with any broker
                yield cache;
            }
            default -> throw new IllegalArgumentException("unknown factory: " + kind);
        };
    }

    /** Returns a started connection. A null clientID selects a generated one. */
    Connection open(String clientID) throws JMSException {
        settings.setClientID(clientID);
        Connection connection = factory.createConnection();
        if (factory == settings) {
            settings.setClientID(null); // a bare factory opens further connections beside this one
        }
        connection.start();
        return connection;
    }

    @Override
    public void onCommand(Object command) {
        if (command instanceof ConnectionError error) {
            report(error.getException());
        }
    }

    @Override
    public void onException(IOException error) {
        report(error);
    }

    void report(Throwable error) {
        String kind = isExpected.test(error) ? "note" : "error";
        System.out.println(kind + " " + name + " the ExceptionListener got " + error.toString().replace('\n', ' '));
    }

    /**
     * Starts one of Spring's containers, and returns it when its consumer exists. The container commits each message, or
     * acknowledges it in the mode "client". It rolls back or recovers the session if the listener throws an exception.
     *
     * @param subscription the name of a durable subscription, or null
     */
    AbstractMessageListenerContainer listen(
            String kind, Destination from, String subscription, String ack, SessionAwareMessageListener<Message> listener) {
        AbstractMessageListenerContainer container = newContainer(kind);
        container.setConnectionFactory(factory);
        container.setDestination(from);
        if (subscription != null) {
            container.setDurableSubscriptionName(subscription);
        }
        container.setSessionTransacted(ack.equals("transacted"));
        container.setSessionAcknowledgeMode(Workers.ACK_MODES.getOrDefault(ack, Session.AUTO_ACKNOWLEDGE));
        container.setMessageListener(listener);
        container.setErrorHandler(e -> Listeners.note(name, "the container caught " + e));
        container.afterPropertiesSet();
        container.start();
        while (container instanceof DefaultMessageListenerContainer polling && !polling.isRegisteredWithDestination()) {
            Workers.pause(Listeners.POLL_MS);
        }
        return container;
    }

    static AbstractMessageListenerContainer newContainer(String kind) {
        if (kind.equals("simple")) {
            return new SimpleMessageListenerContainer();
        }
        DefaultMessageListenerContainer container = new DefaultMessageListenerContainer();
        container.setReceiveTimeout(POLL_MS);
        container.setRecoveryInterval(POLL_MS);
        return container;
    }

    /** Closes the connection to the broker, like an application that exits. */
    @Override
    public void close() throws JMSException {
        if (factory instanceof PooledConnectionFactory pool) {
            pool.stop();
        } else if (factory instanceof CachingConnectionFactory cache) {
            cache.destroy();
        } else if (physical != null) {
            physical.close();
        }
    }
}
