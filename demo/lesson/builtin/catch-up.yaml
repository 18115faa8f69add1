title: Follower catch-up
about: Stop a follower, restart it, and watch it catch up
rule: >
  The cluster confirms sends as long as a majority of its nodes runs. A returning follower copies
  only the records that it missed.
cluster:
  rate: 100  # the second step waits for the log to grow
steps:
  - title: A follower can fall behind
    text: >
      A stopped follower misses new log records. The timeline shows how far it is behind as an area
      above its lane.

  - title: Stop a follower
    text: One follower shuts down cleanly, while the producers keep sending.
    question: What will producers notice?
    choices:
      - right: nothing, because two nodes remain
      - wrong: sends block until the follower restarts
        why: The leader waits for a majority of the nodes, not for all of them.
      - wrong: sends block during a failover
        why: Only the loss of the leader causes a failover.
    names: {node: follower}
    do: stop node
    expect:
      - node is down: the follower is down
      - sends confirmed: sends are still confirmed
      - lag node > 256KiB: the follower is 256 KiB behind
    explain: >
      The leader confirms a send when a majority of the nodes has stored it. That majority is called
      the quorum, and the two running nodes still form one. $aside

  - title: Restart the follower
    show: replication
    text: >
      A follower that returns reports where its log ends, and the leader sends it the missing
      records. The console limits that link for about 6 s, so that you can watch the log grow.
    task: Bring $node back in sync.
    hint: Press x, select $node with left or right, and start it.
    solution: start node
    max-actions: 2
    expect:
      - node is follower: the node is a follower again
      - in sync: all nodes are in sync again
      - node is caught-up: the follower has the records written while it was down
    explain: >
      $node was in sync again after $elapsed. A follower copies only the missing records, because
      the rest of its log already matches the leader's log. After a long absence, the leader may
      have deleted those records, and sends a snapshot instead.
