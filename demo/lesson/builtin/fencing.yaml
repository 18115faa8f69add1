title: Fencing and heartbeats
about: Pause the leader and see why clients need heartbeats and nodes need epochs
rule: >
  A stale leader cannot confirm a send, because a majority rejects its old epoch. Only heartbeats
  let a client notice a frozen leader.
steps:
  - title: A leader can freeze
    text: >
      A leader can freeze without crashing, for example when its virtual machine is paused. When it
      resumes, it still acts as the leader. Fencing stops this stale leader from causing a split
      brain.

  - title: Connect two clients
    text: >
      Two more clients connect and wait, like consumers of an empty queue. Both know the addresses
      of all nodes. One client requests a heartbeat every second. The other client uses no
      heartbeats, which is the default of many STOMP libraries.
    do: connect-idle
    expect:
      - client with-heartbeats on leader: one client is connected to the leader
      - client without-heartbeats on leader: both clients are connected to the leader

  - title: Pause the leader
    show: election
    text: >
      SIGSTOP freezes the leader, as if its host were frozen. The leader's connections stay open,
      but it stops sending heartbeats.
    question: When will the followers start an election?
    choices:
      - wrong: immediately, as they do after a crash
        why: A crash closes the connections, but a freeze gives the followers no signal.
      - right: after the election timeout
      - wrong: never, because the connections are still open
        why: An open connection proves nothing. The followers expect heartbeats.
    names: {old: leader}
    do: pause old
    expect:
      - new leader: another node is the leader, in a newer epoch
      - sends confirmed: the new leader has confirmed a send
    explain: >
      The outage lasted $outage. No connection was closed, so the followers had to wait for a
      timeout. This is why a freeze takes longer to detect than a crash.

  - title: Watch the failover again
    show: replay
    text: In the replay, compare the time until a follower suspects $old with the time of the election.
    explain: The election could begin only after the followers had missed the heartbeats of $old.

  - title: Check the two clients
    text: >
      The cluster has a new leader. The old leader is still frozen, so it has not closed any
      connection.
    question: Which of the two clients has moved to the new leader?
    choices:
      - wrong: both, because both know all addresses
        why: A client tries another address only after it has noticed a failure.
      - right: only the client that uses heartbeats
      - wrong: neither, because no connection was closed
        why: A client that misses heartbeats closes the connection itself.
    hint: How can a client distinguish a frozen broker from a broker that has no messages to deliver?
    expect:
      - client with-heartbeats on leader: a client is connected to the new leader
      - client without-heartbeats on old for 3s: both clients have had at least 3 s to react
    explain: >
      The client with heartbeats noticed the silence and moved to $leader. The other client hangs:
      after $elapsed it is still connected to $old, and it reports no error. Enable heartbeats
      in every client, for example with the STOMP header heart-beat:1000,1000.

  - title: Resume the old leader
    show: election
    text: The old leader resumes. For a moment, two nodes act as the leader.
    question: What can the old leader still do?
    choices:
      - wrong: confirm sends until ZooKeeper objects
        why: A send needs a follower's copy, and both followers reject the old epoch.
      - right: only step down, because it has no quorum
      - wrong: take leadership back, because it was elected first
        why: The newest epoch counts, and not the earliest election.
    hint: >
      Every replicated record carries the leader's epoch. During the election, the followers
      promised to reject records from older epochs. This promise is called a seal.
    do: resume old
    expect:
      - old is follower: the old leader is a follower
      - in sync: all nodes are in sync again
      - sends confirmed: sends are still confirmed
      - client without-heartbeats on leader: the client without heartbeats has finally reconnected
    explain: >
      The other nodes reject writes from older epochs, so the old leader confirmed nothing and
      stepped down. This protection is called fencing. $aside
