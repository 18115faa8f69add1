"""Connects to the leader of a Baton cluster, and reconnects after a failure."""

import contextlib
import itertools
import os
import queue
import socket
import sys
import threading
import time

import stomp

BROKERS = os.getenv("BROKERS") or "127.0.0.1:61613,127.0.0.1:61623,127.0.0.1:61633"

socket.setdefaulttimeout(5)  # stomp.py 8.0 fetches the TLS certificate without a timeout.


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


class Connection(stomp.Connection12):
    def __init__(self, node):
        super().__init__(node, heartbeats=(2000, 2000), timeout=5,
                         reconnect_attempts_max=1, reconnect_sleep_initial=0)
        # With TLS, stomp.py 9 would wait forever for a frozen node to close.
        self.transport.disconnect_socket = self.close
        self.read, self.transport.receive = self.transport.receive, self.receive

    def receive(self):
        data = self.read()
        if data == b"":  # With TLS, stomp.py 9 would ignore the end of the stream.
            self.close()
        return data

    def close(self):
        self.transport.running = False
        if sock := self.transport.socket:
            with contextlib.suppress(OSError):
                socket.socket.shutdown(sock, socket.SHUT_RDWR)

    def watch(self):
        """Closes a silent connection. stomp.py checks no heartbeats while a send blocks."""
        while self.transport.running:
            if self.received_heartbeat and time.monotonic() > self.received_heartbeat + 4:
                self.close()
            time.sleep(1)


def run(work):
    """Calls work(conn, inbox) with a new connection until the call succeeds."""
    for address in itertools.cycle(BROKERS.split(",")):
        host, port = address.rsplit(":", 1)
        node, inbox = [(host, int(port))], Inbox()
        conn = Connection(node)
        conn.set_listener("inbox", inbox)
        if ca := os.getenv("TLS_CA"):
            open(ca).close()  # stomp.py would retry, and not name a missing file.
            conn.set_ssl(node, ca_certs=ca,
                         cert_file=os.getenv("TLS_CERT"), key_file=os.getenv("TLS_KEY"))
        try:
            conn.connect(os.getenv("BROKER_USER"), os.getenv("BROKER_PASSWORD"))
            inbox.get(timeout=5)  # A frozen node accepts the connection but does not reply.
            print("connected to", address, file=sys.stderr)
            threading.Thread(target=conn.watch, daemon=True).start()
            return work(conn, inbox)
        except stomp.exception.ConnectFailedException:
            pass  # This node is not the leader. The library has logged the error.
        except (OSError, queue.Empty, stomp.exception.StompException) as error:
            print(f"{address}: {error!r}", file=sys.stderr)
            with contextlib.suppress(ConnectionError, queue.Empty):
                inbox.get(timeout=0)  # A refusal can be the reason why a send has failed.
        except AttributeError:  # stomp.py raises this if the socket closes during a send.
            if conn.transport.socket:
                raise
        finally:
            conn.close()
            conn.transport.stop()
        time.sleep(0.1)
