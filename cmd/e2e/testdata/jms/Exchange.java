import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import javax.jms.BytesMessage;
import javax.jms.Message;
import javax.jms.Session;
import javax.jms.TextMessage;

/** Messages between JMS and STOMP, both ways. */
class Exchange extends Programs {
    static void list(Map<String, Program> all) {
        all.put("stomp", () -> stomp("\u20ac"));
        all.put("emoji", () -> stomp("\uD83D\uDE80")); // which ActiveMQ spoils
    }

    record Frame(String command, Map<String, String> headers, byte[] body) {
        String text() {
            return new String(body, StandardCharsets.UTF_8);
        }
    }

    /** A STOMP connection to the first address that serves. */
    static class Stomp implements AutoCloseable {
        final Socket socket;
        final InputStream in;

        Stomp() throws Exception {
            Socket found = null;
            long until = System.nanoTime() + PATIENCE * 1_000_000;
            while (found == null) {
                for (String address : Programs.stomp.split(",")) {
                    String[] parts = address.split(":");
                    try {
                        found = new Socket(parts[0], Integer.parseInt(parts[1]));
                        break;
                    } catch (IOException e) {
                        if (System.nanoTime() > until) throw e;
                    }
                }
            }
            socket = found;
            socket.setSoTimeout((int) PATIENCE);
            in = socket.getInputStream();
            send("CONNECT\naccept-version:1.2\nhost:x\n\n");
            same("CONNECTED", next().command, "answer");
        }

        void send(String frame) throws IOException {
            socket.getOutputStream().write((frame + "\0").getBytes(StandardCharsets.UTF_8));
        }

        Frame next() throws IOException {
            String command = line();
            while (command.isEmpty()) command = line();
            Map<String, String> headers = new HashMap<>();
            for (String h = line(); !h.isEmpty(); h = line()) {
                int colon = h.indexOf(':');
                headers.putIfAbsent(h.substring(0, colon), h.substring(colon + 1).replace("\\c", ":").replace("\\n", "\n"));
            }
            String length = headers.get("content-length");
            byte[] body = length == null ? until(0) : in.readNBytes(Integer.parseInt(length));
            if (length != null) in.read();
            return new Frame(command, headers, body);
        }

        String line() throws IOException {
            return new String(until('\n'), StandardCharsets.UTF_8);
        }

        byte[] until(int end) throws IOException {
            var all = new ByteArrayOutputStream();
            for (int b = in.read(); b != end; b = in.read()) {
                if (b < 0) throw new IOException("the broker hung up after " + all);
                all.write(b);
            }
            return all.toByteArray();
        }

        public void close() throws IOException {
            socket.close();
        }
    }

    static void stomp(String sign) throws Exception {
        Session s = session(connect());
        failOver();
        try (Stomp other = new Stomp()) {
            fromStomp(s, other, sign);
            toStomp(s, other, sign);
        }
    }

    static void fromStomp(Session s, Stomp other, String sign) throws Exception {
        var consumer = s.createConsumer(s.createQueue("jms.stomp"));
        String headers = "SEND\ndestination:/queue/jms.stomp\nreply-to:/queue/answers\ncorrelation-id:c\\c1\ntype:order\n"
            + "priority:7\npersistent:true\nJMSXGroupID:g\nn:2\nsign:" + sign + "\n";
        other.send(headers + "\n" + sign);
        Message m = take(consumer);
        same(sign, ((TextMessage) m).getText(), "text");
        same(s.createQueue("answers"), m.getJMSReplyTo(), "JMSReplyTo");
        same("c:1", m.getJMSCorrelationID(), "JMSCorrelationID");
        same("order", m.getJMSType(), "JMSType");
        same(7, m.getJMSPriority(), "JMSPriority");
        same("g", m.getStringProperty("JMSXGroupID"), "JMSXGroupID");
        same("2", m.getObjectProperty("n"), "n");
        same(sign, m.getStringProperty("sign"), "sign");
        other.send(headers + "content-length:3\n\na\0b");
        BytesMessage bytes = (BytesMessage) take(consumer);
        byte[] body = new byte[(int) bytes.getBodyLength()];
        bytes.readBytes(body);
        same("a\0b".getBytes(), body, "bytes");
        consumer.close();
    }

    static void toStomp(Session s, Stomp other, String sign) throws Exception {
        var queue = s.createQueue("jms.stomp.back");
        var answers = s.createTemporaryQueue();
        for (int n = 1; n <= 2; n++) {
            Message m = s.createTextMessage(n + sign);
            m.setIntProperty("n", n);
            m.setStringProperty("sign", sign);
            m.setJMSReplyTo(answers);
            m.setJMSCorrelationID("c:1");
            s.createProducer(queue).send(m);
        }
        other.send("SUBSCRIBE\nid:1\ndestination:/queue/jms.stomp.back\nselector:n > 1\n\n");
        Frame f = other.next();
        same("2" + sign, f.text(), "text");
        same(sign, f.headers.get("sign"), "sign");
        same("2", f.headers.get("n"), "n");
        same("c:1", f.headers.get("correlation-id"), "correlation-id");
        other.send("SEND\ndestination:" + f.headers.get("reply-to") + "\n\nanswer");
        same("answer", text(s.createConsumer(answers)), "answer");
        BytesMessage bytes = s.createBytesMessage();
        bytes.writeBytes("a\0b".getBytes());
        bytes.setLongProperty("n", 3);
        s.createProducer(queue).send(bytes);
        f = other.next();
        same("a\0b", f.text(), "bytes");
        same("3", f.headers.get("content-length"), "content-length");
        same("1" + sign, text(s.createConsumer(queue)), "what the selector leaves");
    }
}
