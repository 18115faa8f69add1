title: Leadership transfer
about: Transfer leadership on request and measure the outage
rule: >
  Transfer leadership before you stop the leader. A transfer waits for no timeout and loses no
  message, but clients must reconnect.
steps:
  - title: Planned maintenance
    show: election
    text: >
      Before you stop the leader for maintenance, you can transfer leadership to a follower. The
      leader starts an election as soon as that follower has the whole log.

  - title: Transfer leadership
    text: >
      Leadership moves to a follower that is in sync. Unlike a crash, a transfer needs no failure
      detection.
    question: What will producers notice?
    choices:
      - wrong: nothing, because their connections stay open
        why: Only the leader serves clients, so the old leader closes their connections.
      - right: a short pause, because they must reconnect
      - wrong: a loss, because the logs can differ
        why: The leader hands over only after the follower has its whole log.
    names: {old: leader, heir: follower}
    do: transfer heir
    expect:
      - heir is leader: the chosen follower is the leader
      - sends confirmed: the new leader has confirmed a send
      - old is follower: the old leader became a follower without restarting
    explain: >
      No leader served for $outage, and producers reconnected. The red line marks that outage, and
      the green bar has moved to $leader. Every election starts a new epoch, so $leader leads epoch
      $epoch.
