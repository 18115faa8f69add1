// Package election decides who leads. It is pure: one Elector per node is
// given what ZooKeeper shows, what the node knows about itself and the time,
// and says what the node must do next. A Loop does it, through the Parts that it
// is given: those of a node, or simulated ones. Nothing here waits, reads or
// writes by itself.
//
// # Seal, publish, elect
//
// An epoch is one leadership. A node that cannot reach the leader of epoch E
// publishes that it suspects E. When a quorum of members does, one of them
// writes epoch E+1, phase sealing. Every member that sees this seals E+1
// on its disk, refuses every frame of a lower epoch from then on, and
// publishes the end of its durable log. When a quorum has done so the highest
// (epoch of the last record, position) among them is written as the leader:
// weight and then the order of arrival break ties. The winner leads E+1.
//
// # Why it is safe
//
// A committed record was durable on a quorum of voters, none of which had
// sealed anything above the record's epoch when it acknowledged. A new
// epoch needs a quorum of seals. Two quorums share a voter: that voter
// acknowledged before it sealed, so the end it published is at or after the
// record, and the winner's end is not below it. Followers take only what
// continues their log, so equal (epoch, position) means equal content: the
// winner has the record.
//
// Four rules keep this true when disks and processes come and go:
//
//   - A voter is a node id with a registered incarnation. A wiped disk has
//     forgotten its seals and its records, has another incarnation, and
//     counts in nothing until the leader of the day has brought it up to date
//     and registered it.
//   - The voters of an epoch are what the cluster node held at its election,
//     changed only by its own leader. Counting by the registry of the moment
//     would let a paused leader count a disk that a newer leader registered.
//   - A process leads or elects only with a seal that it made itself. After
//     a restart it cannot know what it shipped in an epoch that it led, so it
//     never leads that epoch again.
//   - ZooKeeper is not trusted to remember. If it was wiped or rolled back, a
//     new epoch is above every seal that is published; and no epoch is
//     decided twice, see below.
//
// # Storage faults
//
// The argument above assumes that a voter still has its acknowledged data. A
// voter that may have lost data publishes a record.Loss, which bounds the end
// that its log had. The rules follow protocol-aware recovery (Alagappan et al.,
// FAST 2018), with whole logs as the unit of repair:
//
//   - A seal counts towards the quorum only if the winner's log reaches the
//     voter's Loss.Possible. The shared voter of the argument is then covered.
//   - A voter whose log is known to lack data is a witness. It cannot win.
//   - A witness whose corrupt log is complete may lead briefly as a donor, without
//     clients, so that an intact log can copy its tail and then be elected.
//   - A torn write can look like corruption. If every registered voter has
//     sealed, no further copy can appear, so the winner need only reach every
//     voter's Loss.Known. A cluster thus recovers from a total power loss.
//   - A disk that was rolled back cannot bound its acknowledged position. When
//     View.Progress or a member node proves a rollback, the node quarantines
//     its log and continues as a new disk.
//
// If no election is safe, the nodes wait. Diagnose explains why, and Force
// computes the operator's override.
//
// # Other members
//
// An operator says who is wanted. Newcomers are served as learners, and when they
// are in sync the leader changes the roster twice, each time first in ZooKeeper, then
// in its count, then in its log: to one in which commits and elections need a quorum
// of the old members and one of the new; and, when that is on the disks of both, to
// the new alone. The leader is never more than one roster behind ZooKeeper, and
// quorums of two that follow each other share a voter. Its writes fail once an election
// has begun, and the next leader goes on from what is written, always forward.
//
// Should ZooKeeper forget a change, every quorum of the old members has one whose log
// knows of it. That one is no candidate among them: it writes the later roster back.
//
// # ZooKeeper goes back
//
// An older copy of ZooKeeper may show an election as open that was decided, with
// the seals that were counted then. Whoever begins an epoch makes up a
// ballot, a name that was never used. A seal is for that beginning, and a
// disk seals a number once. Beginning and deciding an epoch are written once,
// on the connection whose view they are from, or not at all; and only a process
// that was connected since the epoch was begun decides it, because going back
// breaks every connection. So the seals that it counts were made after the
// beginning that it saw. Two decisions about one number would need two quorums
// of disks that sealed that number for different ballots, which no disk did.
//
// # Who carries steps out
//
// The Loop. To seal is: write the seal, stop leading and following, flush the
// log, publish its end as a candidacy. In this order: a link that is being stopped
// tells its leader of the seal, and nothing can move the end after it was read.
// Following and leading end whatever role there was before. What a role does after
// it was ended must not reach the log, the leader or ZooKeeper.
//
// # Who acts
//
// Every write to the cluster node is checked against its version, so any
// number of nodes may try: one wins. To spare the attempts the one that
// arrived first acts at once and the others one election timeout later each,
// in their order.
package election
