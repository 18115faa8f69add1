title: Disk replacement
about: Wipe a follower's disk and see when the node may vote again
rule: >
  A node with an empty disk may not vote until it has copied the log. Otherwise it could help to
  elect a leader that lacks confirmed messages.
steps:
  - title: A new disk is empty
    show: replication
    text: >
      After a disk replacement, a node has its old name but an empty log. The messages that the node
      had acknowledged to the leader are gone from its disk.

  - title: Wipe a follower
    show: replication
    text: A follower is killed and restarts with an empty data directory.
    question: Can the node vote immediately?
    choices:
      - wrong: yes, because it still has the same name
        why: The name is the same, but the log that it would vote with is gone.
      - right: no, it must copy the log first
      - wrong: no, it is excluded forever
        why: The node is still a member, and the leader can send it the whole log.
    hint: Could an empty node help to elect a leader with an incomplete log?
    names: {node: follower}
    do: wipe node
    expect:
      - node is wiped: the node restarted with a new incarnation (disk ID)
      - node is learner: the node joined as a non-voting learner
      - node is follower: the node copied the log and became a voter
      - in sync: all nodes are in sync again
      - sends confirmed: sends are still confirmed
    explain: >
      $node copied the whole log in $elapsed. The node did not count toward the quorum until the
      leader had registered the new disk. $aside
