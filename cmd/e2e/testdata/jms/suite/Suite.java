import java.io.PrintStream;
import java.net.URI;
import org.apache.activemq.transport.Transport;
import org.apache.activemq.transport.TransportFactory;
import org.apache.activemq.transport.vm.VMTransportFactory;
import org.junit.runner.Description;
import org.junit.runner.JUnitCore;
import org.junit.runner.notification.Failure;
import org.junit.runner.notification.RunListener;

/**
 * Runs a class of ActiveMQ's own tests with a broker outside: java Suite URI CLASS.
 * What they say to the broker in their process, at vm://, goes to URI instead. Prints
 * "ok METHOD" or "failed METHOD why" for each test; all else goes to standard error.
 */
public class Suite extends RunListener {
    private final PrintStream results = System.out;
    private boolean failed;

    public static void main(String[] args) throws Exception {
        JUnitCore junit = new JUnitCore();
        junit.addListener(new Suite());
        System.setOut(System.err);
        TransportFactory.registerTransportFactory("vm", new Elsewhere(new URI(args[0])));
        junit.run(Class.forName(args[1]));
        Runtime.getRuntime().halt(0); // tests leave threads and brokers behind
    }

    @Override
    public void testStarted(Description test) {
        failed = false;
    }

    @Override
    public void testFailure(Failure f) {
        if (!failed) results.println("failed " + f.getDescription().getMethodName() + " " + f.getException().toString().replace('\n', ' '));
        failed = true;
    }

    @Override
    public void testFinished(Description test) {
        if (!failed) results.println("ok " + test.getMethodName());
    }

    /** A broker that a test starts may still listen at vm://, where nobody comes. */
    static class Elsewhere extends VMTransportFactory {
        private final URI broker;

        Elsewhere(URI broker) {
            this.broker = broker;
        }

        @Override
        public Transport doConnect(URI inside) throws Exception {
            return connect(broker);
        }

        @Override
        public Transport doCompositeConnect(URI inside) throws Exception {
            return compositeConnect(broker);
        }
    }
}
