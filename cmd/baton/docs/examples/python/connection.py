"""Connects to the leader of a Baton cluster, and reconnects after a failure."""

import itertools
import os
import queue
import socket
import sys
import time

import stomp

BROKERS = os.getenv("BROKERS", "127.0.0.1:61613,127.0.0.1:61623,127.0.0.1:61633")

# With TLS, stomp.py fetches the certificate on a second connection that has no timeout of its own.
socket.setdefaulttimeout(5)


class Inbox(stomp.ConnectionListener):
    """Passes the frames of one connection to the main thread."""

    def __init__(self):
        self.frames = queue.Queue()
        self.on_connected = self.on_receipt = self.on_message = self.on_error = self.frames.put

    def on_disconnected(self):
        self.frames.put(None)

    def get(self, timeout=None):
        frame = self.frames.get(timeout=timeout)
        if frame is None:
            raise ConnectionError("connection lost")
        if frame.headers.get("baton-outcome") == "in-doubt":
            raise ConnectionError(frame.headers["message"])
        if frame.cmd == "ERROR":
            sys.exit("refused: " + frame.headers["message"])
        return frame


def run(work):
    """Calls work(conn, inbox) with a new connection until the call succeeds."""
    for address in itertools.cycle(BROKERS.split(",")):
        host, port = address.rsplit(":", 1)
        node, inbox = [(host, int(port))], Inbox()
        conn = stomp.Connection12(node, heartbeats=(2000, 2000), timeout=5,
                                  reconnect_attempts_max=1, reconnect_sleep_initial=0)
        conn.set_listener("inbox", inbox)
        if os.getenv("TLS_CA"):
            conn.set_ssl(node, ca_certs=os.getenv("TLS_CA"),
                         cert_file=os.getenv("TLS_CERT"), key_file=os.getenv("TLS_KEY"))
        try:
            conn.connect(os.getenv("BROKER_USER"), os.getenv("BROKER_PASSWORD"))
            inbox.get(timeout=5)  # A frozen node accepts the connection but does not reply.
            print("connected to", address, file=sys.stderr)
            return work(conn, inbox)
        except stomp.exception.ConnectFailedException:
            pass  # This node is not the leader. The library has logged the error.
        except (OSError, queue.Empty, stomp.exception.StompException) as error:
            print(f"{address}: {error!r}", file=sys.stderr)
        finally:
            conn.transport.disconnect_socket()
        time.sleep(0.1)
