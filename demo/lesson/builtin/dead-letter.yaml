title: Redelivery and dead letters
about: Follow a poison message through redelivery to the dead-letter queue
rule: >
  A rejected message is redelivered a limited number of times, and then moves to the dead-letter
  queue. A failover does not reset the count.
steps:
  - title: ACK and NACK
    text: >
      A consumer acknowledges each message that it has processed (ACK) and rejects each message that
      it cannot process (NACK). If a consumer disconnects, its unacknowledged messages are
      redelivered.

  - title: Send a poison message
    queue: DLQ
    text: >
      A producer sends a poison message, which the consumer rejects on every delivery. The consumer
      processes all other messages normally.
    question: What happens to the poison message?
    choices:
      - wrong: it blocks the messages behind it until an operator removes it
        why: The consumer receives other messages while this one waits for a retry.
      - right: it is redelivered several times and then dead-lettered
      - wrong: it is dropped after the first rejection
        why: The consumer's failure could be temporary, so the broker tries again.
    hint: A consumer can fail for a temporary reason (a database outage) or a permanent one (a bug).
    do: poison
    expect:
      - rejected > 0: the consumer rejected the message
      - rejected > 1: the message was redelivered and rejected again
      - sends confirmed: other sends are still confirmed
      - enqueued DLQ > 0: the message is in the dead-letter queue
    explain: >
      The message was delivered $rejected times in $elapsed. It then moved to the queue DLQ. When
      the consumer is fixed, an operator returns the message to its original queue with "baton queue
      retry DLQ $flags".

  - title: Kill the leader during redelivery
    text: >
      A second poison message is sent. After two deliveries, the leader is killed. The new leader
      also has the message, because it was replicated to a quorum.
    question: How will the new leader count the deliveries?
    choices:
      - wrong: it starts again from zero, as for a new message
        why: The count would restart only if the old leader had kept it in memory alone.
      - right: it continues from the old leader's count
    names: {old: leader}
    do: poison-and-kill old
    expect:
      - new leader: another node is the leader, in a newer epoch
      - enqueued DLQ > 0: the second message is in the dead-letter queue
    explain: >
      The message was rejected $rejected times in total, before and after the failover. The
      redelivery count is stored in the replicated log, so it survives a failover.

  - title: Restart the old leader
    show: replication
    text: The old leader is still down, so the cluster tolerates no further failure.
    task: Bring all nodes in sync again.
    hint: Press x, select $old with left or right, and start it.
    solution: start old
    max-actions: 2
    expect:
      - in sync: all nodes are in sync again
