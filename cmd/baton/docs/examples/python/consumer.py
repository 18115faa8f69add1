"""Prints and acknowledges the messages of the queue "tasks". Stop it with Ctrl+C."""

import contextlib

import connection


def consume(conn, inbox):
    conn.subscribe("/queue/tasks", id="1", ack="client-individual",
                   headers={"activemq.prefetchSize": "10"})
    while True:
        message = inbox.get()
        print("received", message.body, flush=True)
        conn.ack(message.headers["ack"])  # Acknowledge only after the work is done.


with contextlib.suppress(KeyboardInterrupt):
    connection.run(consume)
