title: A leader in the minority
about: Split five nodes into two and three, with the leader on the smaller side
rule: >
  When the network splits, only a side with a majority of all nodes can confirm sends. It does not
  matter which side has the leader.
cluster:
  nodes: 5
steps:
  - title: Five nodes in two rooms
    show: replication
    text: >
      This cluster has five nodes, so its quorum is three. The leader and one follower stand in one
      room. ZooKeeper and the three other nodes stand in another.

  - title: Cut the link between the rooms
    show: replication
    text: >
      The link fails. $leader keeps its connection to one follower, and the clients can still reach
      every node.
    question: Where will sends be confirmed?
    choices:
      - wrong: in the small room, which has the leader
        why: The leader can store a message on two disks there, and it needs three.
      - right: in the large room, after an election
      - wrong: in both rooms, each with its own leader
        why: Two majorities of five nodes would have to share a node.
      - wrong: nowhere, until the link returns
        why: Three nodes and ZooKeeper are enough to elect a leader.
    hint: The quorum is a majority of all members, and not of those that a node can reach.
    names: {old: leader, mate: follower}
    do: cut old+mate
    expect:
      - new leader: the large room has elected a leader
      - sends confirmed for 2s: the new leader confirms sends
      - old+mate is disconnected: the small room has lost ZooKeeper
    never:
      - mate is leader: the small room has elected a leader
    explain: >
      $leader leads epoch $epoch after an outage of $outage. $old could still copy messages to $mate,
      but two copies are no quorum, so it confirmed none of them. Their producers resent them to
      $leader.

  - title: Repair the link
    show: replication
    text: The two rooms can reach each other again. The logs of $old and $mate can end with unconfirmed messages.
    question: What happens to those messages?
    choices:
      - wrong: the leader adds them to its own log
        why: Records flow only from the leader to its followers.
      - right: the two nodes remove them from their logs
      - wrong: they stay, and the nodes elect the longest log again
        why: A node that returns starts no election while the leader has a quorum.
    do: heal
    expect:
      - old+mate is connected: the small room has reached ZooKeeper again
      - in sync: all five nodes are in sync again
      - sends confirmed: sends are still confirmed
    explain: >
      $old and $mate dropped the records that $leader does not have, and copied what they had missed.
      No producer had a receipt for a dropped record, so no confirmed message was lost. $aside
