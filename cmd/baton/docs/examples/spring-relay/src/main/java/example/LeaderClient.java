package example;

import static org.springframework.messaging.simp.stomp.StompBrokerRelayMessageHandler.SYSTEM_SESSION_ID;

import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOption;
import io.netty.channel.group.ChannelGroup;
import io.netty.channel.group.DefaultChannelGroup;
import io.netty.handler.timeout.ReadTimeoutHandler;
import io.netty.util.concurrent.GlobalEventExecutor;
import java.io.File;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.springframework.messaging.simp.stomp.StompReactorNettyCodec;
import org.springframework.messaging.simp.stomp.StompTcpConnectionHandler;
import org.springframework.messaging.tcp.ReconnectStrategy;
import org.springframework.messaging.tcp.TcpConnectionHandler;
import org.springframework.messaging.tcp.reactor.ReactorNettyTcpClient;
import reactor.netty.tcp.SslProvider;
import reactor.netty.tcp.TcpClient;
import reactor.netty.tcp.TcpSslContextSpec;

/**
 * Connects the relay to the leader of a Baton cluster.
 *
 * <p>The relay has one connection for its own system session, and one for each browser session.
 * Only the system session reconnects, so it tries the nodes in turn, and browser sessions use its node.
 * Spring refuses browser sessions while the system session is disconnected.
 */
class LeaderClient extends ReactorNettyTcpClient<byte[]> {
    private final List<InetSocketAddress> nodes;
    private final ScheduledExecutorService searcher = Executors.newSingleThreadScheduledExecutor();
    private final ChannelGroup channels = new DefaultChannelGroup(GlobalEventExecutor.INSTANCE);
    private volatile int current = -1; // index of the system session's node
    private volatile Channel systemChannel;

    /** Each broker has the form host:port. An empty caFile disables TLS. */
    LeaderClient(List<String> brokers, String caFile) {
        super(newTcpClient(caFile), new StompReactorNettyCodec());
        nodes = brokers.stream().map(LeaderClient::parseAddress).toList();
    }

    /** Starts the system session. It tries the next node after 200 ms, instead of the same node after 5 s. */
    @Override
    public CompletableFuture<Void> connectAsync(TcpConnectionHandler<byte[]> system, ReconnectStrategy ignored) {
        searcher.scheduleWithFixedDelay(() -> useNextNode(system), 0, 200, TimeUnit.MILLISECONDS);
        return CompletableFuture.completedFuture(null);
    }

    /** Connects the system session to the next node, and returns when that connection has failed or ended. */
    private void useNextNode(TcpConnectionHandler<byte[]> system) {
        current = (current + 1) % nodes.size();
        try {
            connectAsync(system).get();
            systemChannel.closeFuture().await();
        } catch (ExecutionException _) {
            // This node is not the leader. Spring has logged the error.
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
        channels.close(); // Spring would leave the browser sessions connected to a frozen node.
    }

    @Override
    protected TcpClient extendTcpClient(TcpClient client, TcpConnectionHandler<byte[]> handler) {
        boolean isSystem = handler instanceof StompTcpConnectionHandler<?> stomp && stomp.getSessionId().equals(SYSTEM_SESSION_ID);
        return client.remoteAddress(() -> nodes.get(current)).doOnChannelInit((_, channel, address) -> {
            channels.add(channel);
            if (isSystem) {
                systemChannel = channel;
                // A frozen node accepts the connection but does not reply. Spring would wait 60 s for CONNECTED.
                channel.pipeline().addFirst(new ReadTimeoutHandler(5) {
                    @Override
                    protected void readTimedOut(ChannelHandlerContext context) {
                        getLogger().warn(address + " has been silent for 5 s");
                        context.close();
                    }
                });
            }
        });
    }

    @Override
    public CompletableFuture<Void> shutdownAsync() {
        searcher.shutdownNow();
        return super.shutdownAsync();
    }

    private static TcpClient newTcpClient(String caFile) {
        TcpClient client = TcpClient.newConnection().option(ChannelOption.CONNECT_TIMEOUT_MILLIS, 2000);
        if (caFile.isEmpty()) {
            return client;
        }
        // By default, Netty accepts a certificate for any host name.
        SslProvider.GenericSslContextSpec<?> context = TcpSslContextSpec.forClient()
                .configure(builder -> builder.trustManager(new File(caFile)).endpointIdentificationAlgorithm("HTTPS"));
        return client.secure(tls -> tls.sslContext(context));
    }

    private static InetSocketAddress parseAddress(String address) {
        int colon = address.lastIndexOf(':');
        return InetSocketAddress.createUnresolved(address.substring(0, colon), Integer.parseInt(address.substring(colon + 1)));
    }
}
