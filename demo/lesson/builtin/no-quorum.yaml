title: Quorum loss
about: Kill both followers and see why the leader stops confirming sends
rule: >
  A send is confirmed only when a majority of the nodes has stored it. Without a majority, the
  cluster waits and confirms nothing.
steps:
  - title: Two of three nodes
    show: replication
    text: >
      A cluster of three nodes tolerates the failure of one node. This lesson shows what the leader
      does when both followers fail.

  - title: Kill the first follower
    show: replication
    text: One follower is killed. This is the failure that the cluster tolerates.
    names: {first: follower}
    do: kill first
    expect:
      - first is down: the follower is down
      - sends confirmed: sends are still confirmed

  - title: Kill the second follower
    show: replication
    text: >
      The second follower is killed too. The leader is still running, and its clients are still
      connected.
    question: What will producers notice?
    choices:
      - wrong: nothing; the leader continues alone
        why: One node is not a majority, so the leader cannot confirm a send alone.
      - right: their sends block and eventually fail
      - wrong: they are redirected to another node at once
        why: No other node is running, and a new leader would need a majority too.
    do: kill follower
    expect:
      - problem quorum-lost: the leader reports that it has no quorum
      - sends blocked for 1s: no send has been confirmed for two seconds
    explain: >
      The leader stops confirming sends. If it continued, confirmed messages would exist on only one
      disk, and one more failure could lose them. Baton chooses durability over availability.

  - title: Restart the followers
    show: replication
    text: The leader waits until a second node can store its records.
    task: Restore the quorum, and bring all nodes in sync.
    hint: Press x, select a node that is down with left or right, and start it.
    solution: start-all
    max-actions: 3
    expect:
      - sends confirmed: sends are confirmed again
      - in sync: all nodes are in sync again
    explain: >
      Sends were confirmed again as soon as two nodes had the log. The third node restored the
      redundancy.
