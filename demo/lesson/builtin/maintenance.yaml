title: Host maintenance
about: Take the leader's host out of service yourself, without losing the quorum
rule: >
  Stop a node only while all other nodes are in sync, and wait until it is in sync again before you
  stop the next one.
steps:
  - title: A host needs an update
    text: >
      The host of $leader needs a kernel update. In this lesson you choose the actions, and each
      task is worth a point. The cluster must keep its quorum all the time.

  - title: A follower crashes first
    show: replication
    text: Just before the maintenance, a follower on another host crashes.
    question: Can you still stop $leader after the crash?
    choices:
      - right: no, one node would be left
      - wrong: yes, after a transfer of the leadership
        why: The new leader would be alone, and one node is not a majority.
      - wrong: yes, at once
        why: A clean shutdown cannot help if no majority remains.
    names: {host: leader, other: follower}
    do: kill other
    expect:
      - other is down: the follower is down
      - sends confirmed: sends are still confirmed
    explain: The two running nodes are exactly a quorum, so each send needs both.

  - title: Restore the redundancy
    show: replication
    text: The maintenance must wait until a quorum remains without $host.
    task: Prepare the cluster, so that it can do without $host.
    hint: Press x, select $other with left or right, and start it.
    solution: start other
    max-actions: 2
    expect:
      - in sync: all three nodes are in sync
    never: &quorum
      - problem quorum-lost: the quorum was lost
    explain: A node adds redundancy only when it has caught up, and not as soon as its process runs.

  - title: Move the clients away
    show: election
    text: Only the leader serves clients. If you move the leadership first, you choose when they reconnect.
    task: Make $other the leader.
    hint: Press x, select $other with left or right, and transfer the leadership to it.
    solution: transfer other
    max-actions: 2
    expect:
      - other is leader: $other is the leader
      - sends confirmed: the new leader confirms sends
      - in sync: all three nodes are in sync
    never: *quorum
    explain: $other leads epoch $epoch, and $host has no clients any more.

  - title: Take the host out of service
    text: A follower serves no client, so no client notices when it stops.
    task: Take $host down, while the cluster keeps confirming sends.
    hint: Press x, select $host with left or right, and stop it.
    solution: stop host
    max-actions: 2
    expect:
      - host is down: $host is down
      - sends confirmed for 2s: the other nodes confirm sends
    never: *quorum
    explain: The two other nodes are a quorum. Until $host returns, neither of them may fail.

  - title: End the maintenance
    show: replication
    text: The update is installed, and the host has booted.
    task: Bring all nodes in sync again.
    hint: Press x, select $host with left or right, and start or resume it.
    solution: start host
    max-actions: 2
    expect:
      - in sync: all three nodes are in sync
      - sends confirmed: sends are still confirmed
    never: *quorum
    explain: $host has copied what it missed. Only now may the maintenance of the next host begin.
