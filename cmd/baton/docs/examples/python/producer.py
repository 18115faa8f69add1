"""Sends each line of standard input to the queue "tasks"."""

import sys
import uuid

import connection

unconfirmed = {}  # deduplication ID -> body


def send(conn, inbox, dedup_id, body):
    conn.send("/queue/tasks", body, headers={"baton-dedup-id": dedup_id, "receipt": dedup_id})
    inbox.get(timeout=60)  # Wait for the receipt.
    del unconfirmed[dedup_id]
    print("confirmed", body, flush=True)


def produce(conn, inbox):
    for dedup_id, body in list(unconfirmed.items()):
        send(conn, inbox, dedup_id, body)  # Resend with the same ID after a reconnect.
    for line in sys.stdin:
        dedup_id, body = str(uuid.uuid4()), line.rstrip("\n")
        unconfirmed[dedup_id] = body
        send(conn, inbox, dedup_id, body)


connection.run(produce)
