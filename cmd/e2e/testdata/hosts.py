"""A producer and then a consumer of stomp.py, for hosts that fall silent.

usage: hosts.py HOST:PORT,... QUEUE LOGIN PASSCODE CA RATE

Sends at most RATE numbered messages per second until standard input ends, and says "sent N" when so many
have their receipts. Then takes all there is: "got N" for each, and "done". A message
without a receipt is sent again with the same baton-dedup-id. The consumer reconnects if its
connection ends, and does not report the redelivery of a message whose ACK was unconfirmed.
"""
import itertools, logging, socket, sys, threading, time
import stomp

logging.disable(logging.CRITICAL)
addresses = [(a.rsplit(":", 1)[0], int(a.rsplit(":", 1)[1])) for a in sys.argv[1].split(",")]
queue, around = "/queue/" + sys.argv[2], itertools.cycle(addresses)
SILENCE = 0.3  # seconds without an answer or a heart-beat
AT_ONCE = 10  # messages that await their receipts


class Link(stomp.ConnectionListener):
    """One connection to one host."""

    def __init__(self, address, limit, on_message=None):
        self.heard, self.receipts, self.up, self.down = threading.Condition(), set(), False, False
        self.take = on_message
        self.taken = 0  # number of messages received
        beat, timeout = (0, 60) if on_message else (200, limit)  # nothing is cut while it consumes
        self.conn = stomp.Connection12([address], heartbeats=(beat, beat), timeout=timeout, reconnect_attempts_max=1, reconnect_sleep_initial=0.01, reconnect_sleep_increase=0, try_loopback_connect=False)
        self.conn.set_ssl([address], ca_certs=sys.argv[5])
        self.conn.set_listener("", self)
        self.conn.transport.disconnect_socket = self.close  # the heart-beat thread calls it

    def note(self, change):
        with self.heard:
            change()
            self.heard.notify_all()

    def on_connected(self, frame): self.note(lambda: setattr(self, "up", True))
    def on_disconnected(self): self.note(lambda: setattr(self, "down", True))
    def on_heartbeat_timeout(self): self.on_disconnected()
    def on_error(self, frame): self.on_disconnected()
    def on_receipt(self, frame): self.note(lambda: self.receipts.add(frame.headers["receipt-id"]))
    def on_message(self, frame): self.take(self, frame)

    def wait(self, what, limit):
        with self.heard:
            self.heard.wait_for(lambda: what() or self.down, limit)
            return what() and not self.down

    def close(self):
        """Shuts down TCP, after which the receiver thread closes the socket.

        The method of stomp.py shuts down TLS. That reads from the connection while the receiver thread does so too,
        which OpenSSL does not allow. The process can then crash.
        """
        transport = self.conn.transport
        transport.running = False
        try:
            socket.socket.shutdown(transport.socket, socket.SHUT_RDWR)
        except Exception:
            pass


def connect(on_message=None):
    began = time.monotonic()
    while True:
        # On a busy machine, every TLS handshake can take longer than SILENCE. The limit therefore grows.
        limit = max(SILENCE, (time.monotonic() - began) / 10)
        socket.setdefaulttimeout(limit)  # stomp.py fetches the certificate on a connection without a timeout
        link = Link(next(around), limit, on_message)
        try:
            link.conn.connect(sys.argv[3], sys.argv[4], wait=False)
            if link.wait(lambda: link.up, limit):
                return link
        except Exception:
            pass
        link.close()
        time.sleep(0.01)


stop = threading.Event()
threading.Thread(target=lambda: (sys.stdin.read(), stop.set()), daemon=True).start()
link, n, known = connect(), 0, True
while not (known and stop.is_set()):  # an unconfirmed batch may be stored in part
    names = [str(n + i) for i in range(AT_ONCE)]
    try:
        for name in names:
            link.conn.send(queue, name, headers={"receipt": name, "baton-dedup-id": name})
        known = link.wait(lambda: link.receipts.issuperset(names), 0.8)
    except Exception:
        known = False
    if known:
        n += AT_ONCE
        print("sent", n, flush=True)
        time.sleep(AT_ONCE / int(sys.argv[6]))
    else:
        link.close()
        link = connect()
link.close()

STALL = 25  # seconds without a confirmed acknowledgement after which the consumer gives up
latest = {}  # connection and message ID of the latest delivery, by body


def is_redelivery(link, frame):
    """Reports whether an earlier connection received this copy and ended before its ACK was confirmed."""
    if frame.body not in latest:
        return False
    earlier, message_id = latest[frame.body]
    same_copy = message_id == frame.headers["message-id"]
    return same_copy and earlier is not link and "a" + frame.body not in earlier.receipts


def take(link, frame):
    if link.down:
        return
    if not is_redelivery(link, frame):
        print("got", frame.body, flush=True)
    latest[frame.body] = (link, frame.headers["message-id"])
    link.taken += 1
    try:
        link.conn.ack(frame.headers["ack"], receipt="a" + frame.body)
    except Exception:
        link.on_disconnected()


def consume(link):
    """Returns when all messages are acknowledged, the connection has ended or the deliveries have stalled."""
    try:
        link.conn.subscribe(queue, id=1, ack="client-individual")
    except Exception:
        link.on_disconnected()
    while not is_complete(link):
        confirmed = len(link.receipts)
        if not link.wait(lambda: len(link.receipts) > confirmed or is_complete(link), STALL):
            return


def is_complete(link):
    return len(latest) >= n and len(link.receipts) >= link.taken


# A busy machine can end the connection at any time, for example if a health check of HAProxy times out.
while True:
    link = connect(take)
    consume(link)
    if not link.down:
        break
    link.close()
if len(latest) < n:
    print("received", len(latest), "of", n, file=sys.stderr)
time.sleep(0.3)  # for what comes twice
print("done", flush=True)
