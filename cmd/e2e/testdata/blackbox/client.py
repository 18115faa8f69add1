"""The stomp.py clients of the black-box test.

usage: client.py load|drain|leader

load    sends and receives until standard input ends.
drain   receives until all queues are empty.
leader  prints the number of a host that confirms a send, or nothing.

load and drain print one line of JSON per operation. See queuetest.Operation. No message is sent twice.
"""
import collections
import contextlib
import itertools
import json
import logging
import queue
import socket
import sys
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import stomp

HOSTS = [1, 2, 3]
QUEUES = ["ordered", "shared"]
DEAD_LETTER_QUEUES = ["DLQ", "ActiveMQ.DLQ"]
TIMEOUT = 5  # seconds
FAILURES = (OSError, queue.Empty, stomp.exception.StompException)

stop = threading.Event()
lock = threading.Lock()
confirmed = collections.Counter()  # by kind of operation and queue


@contextlib.contextmanager
def record(kind, name, body):
    """Prints an operation when it ends. The operation is confirmed unless it raises an exception."""
    operation = {"kind": kind, "queue": name, "body": body, "start": time.monotonic_ns(), "confirmed": False}
    try:
        yield
        operation["confirmed"] = True
    finally:
        operation["end"] = time.monotonic_ns()
        with lock:
            confirmed[kind, name] += operation["confirmed"]
            print(json.dumps(operation), flush=True)


class Connection(stomp.ConnectionListener):
    """A connection with one request in flight. Its methods raise one of FAILURES."""

    def __init__(self, host):
        self.replies = queue.Queue()
        self.messages = queue.Queue()
        self.stomp = stomp.Connection12([(f"10.0.0.{host}", 61613)], reconnect_attempts_max=1, try_loopback_connect=False)
        self.stomp.set_listener("test", self)

    def on_connected(self, frame):
        self.replies.put("connected")

    def on_receipt(self, frame):
        self.replies.put(frame.headers["receipt-id"])

    def on_error(self, frame):
        self.replies.put("error")

    def on_disconnected(self):
        self.replies.put("disconnected")

    def on_message(self, frame):
        self.messages.put(frame)

    def expect(self, expected):
        reply = self.replies.get(timeout=TIMEOUT)
        if reply != expected:
            raise ConnectionError(reply)

    def request(self, method, *args, **headers):
        receipt = str(uuid.uuid4())
        method(*args, receipt=receipt, **headers)
        self.expect(receipt)

    def send(self, name, body):
        self.request(self.stomp.send, "/queue/" + name, body, persistent="true")

    def subscribe(self, name, prefetch):
        headers = {"activemq.prefetchSize": str(prefetch)}
        if name == "ordered":
            # The broker may not have closed the previous connection yet, which would be a second consumer.
            headers["activemq.exclusive"] = "true"
        self.request(self.stomp.subscribe, "/queue/" + name, "1", ack="client-individual", headers=headers)

    def acknowledge(self, name, frame):
        with record("receive", name, frame.body):
            self.request(self.stomp.ack, frame.headers["ack"])


@contextlib.contextmanager
def connect(host):
    connection = Connection(host)
    try:
        connection.stomp.connect()
        connection.expect("connected")
        yield connection
    except AttributeError as error:  # stomp.py raises this if the socket closes during a send
        if connection.stomp.transport.socket:
            raise
        raise ConnectionError("disconnected") from error
    finally:
        sock = connection.stomp.transport.socket
        if sock:
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)


def with_failover(task, name):
    """Runs a task on one host after another, until the task returns or the load stops."""
    for host in itertools.cycle(HOSTS):
        with contextlib.suppress(*FAILURES), connect(host) as connection:
            task(connection, name)
            return
        if stop.wait(0.1):
            return


def send_new(connection, name):
    body = str(uuid.uuid4())
    with record("send", name, body):
        connection.send(name, body)
    return body


def produce(connection, name):
    while not stop.wait(0.05):
        send_new(connection, name)


def consume(connection, name):
    """Leaves a third of the messages in the queue. A message that is consumed at once has no time to get lost."""
    connection.subscribe(name, prefetch=1)
    while not stop.wait(0.02):
        if confirmed["receive", name] < confirmed["send", name] * 2 / 3:
            connection.acknowledge(name, connection.messages.get(timeout=TIMEOUT))


def drain(connection, name):
    """Returns if the broker delivers nothing for TIMEOUT, and then delivers a new message next."""
    connection.subscribe(name, prefetch=100)
    while True:
        marker = None
        try:
            frame = connection.messages.get(timeout=TIMEOUT)
        except queue.Empty:
            marker = send_new(connection, name)
            frame = connection.messages.get(timeout=TIMEOUT)
        connection.acknowledge(name, frame)
        if frame.body == marker:
            return


def run_load():
    tasks = [(produce, name) for name in QUEUES * 2]
    tasks += [(consume, "ordered"), (consume, "shared"), (consume, "shared")]
    with ThreadPoolExecutor(len(tasks)) as pool:
        clients = [pool.submit(with_failover, task, name) for task, name in tasks]
        sys.stdin.read()
        stop.set()
    for client in clients:
        client.result()  # raises the client's exception


def run_drain():
    for name in QUEUES + DEAD_LETTER_QUEUES:
        with_failover(drain, name)


def print_leader():
    for host in HOSTS:
        with contextlib.suppress(*FAILURES), connect(host) as connection:
            connection.send("probe", "probe")
            print(host, end="")
            return
    time.sleep(1)  # the caller retries at once


logging.disable(logging.CRITICAL)
commands = {"load": run_load, "drain": run_drain, "leader": print_leader}
commands[sys.argv[1]]()
