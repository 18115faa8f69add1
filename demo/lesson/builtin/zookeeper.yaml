title: ZooKeeper outage
about: Stop ZooKeeper and see that the leader keeps confirming sends
rule: >
  Only elections need ZooKeeper. Without it, the leader keeps confirming sends, but a failed leader
  cannot be replaced.
steps:
  - title: The role of ZooKeeper
    show: replication
    text: >
      The nodes use ZooKeeper to elect a leader. Messages are replicated directly between the nodes
      and never pass through ZooKeeper.

  - title: Stop ZooKeeper
    show: replication
    text: ZooKeeper is stopped, and every node loses its connection to it.
    question: What will producers notice?
    choices:
      - right: nothing, as long as the leader keeps running
      - wrong: a failover, because the sessions expire
        why: A failover needs an election, and an election needs ZooKeeper.
      - wrong: sends block until ZooKeeper restarts
        why: A send needs the disks of the nodes, and never waits for ZooKeeper.
    do: stop zookeeper
    expect:
      - zookeeper is down: ZooKeeper is down
      - all is disconnected: every node has lost its ZooKeeper connection
      - sends confirmed for 5s: sends are still confirmed after 5 s
    explain: >
      $leader still has a quorum, so it can safely confirm sends. However, if the leader fails now,
      the cluster cannot elect a new leader until ZooKeeper is available again.

  - title: Restart ZooKeeper
    show: election
    text: ZooKeeper restarts, and the nodes reconnect to it.
    question: Which node will be the leader?
    choices:
      - wrong: the first node to reconnect
        why: A connection to ZooKeeper does not make a node the leader.
      - right: the same node, in the same epoch
      - wrong: the node with the longest log, in a new epoch
        why: The logs are compared only in an election, and no node has failed.
    do: start zookeeper
    expect:
      - all is connected: every node is connected to ZooKeeper again
      - in sync for 2s: all three nodes are in sync 2 s later
    explain: >
      The return of ZooKeeper starts no election. Followers keep their leader as long as they can
      reach it. $aside
