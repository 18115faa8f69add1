// Package shovel transfers messages from a [Source] to a [Target]. It is the engine of the
// commands receive, forward and migrate.
//
// # Contract
//
//   - [Run] acknowledges a copy at the source only after the target has stored that copy. A crash
//     at any step can therefore duplicate a message, but cannot lose one.
//   - A message ID does not identify a copy. Composite destinations, virtual topics and
//     dead-letter queues produce copies with equal IDs, headers and bodies. Each copy therefore
//     has a key, which the target uses as the deduplication ID. Different copies never share a key.
//   - A copy keeps its key while the shovel retries. A Baton target thus stores it once, also
//     during a failover.
//   - If the source identifies its copies, the key also survives redelivery and a restart of the
//     shovel. Baton does so over both protocols, and ActiveMQ over OpenWire. With any other source
//     the key is random, and a lost acknowledgement produces a duplicate. So does log compaction
//     between two deliveries of the copy.
//   - When the source has no more messages to deliver, Run asks it which messages it still holds.
//   - An [OpenWireSource] that waits warns of each queue whose messages it does not receive.
//   - A topic does not redeliver messages, so a failure can lose messages from a topic source.
//     [STOMPSource.Loss] reports this.
//
// # The shovel extension
//
// STOMP and OpenWire cannot express all of this, so Baton has an extension that a client requests
// when it connects ([stomp.HeaderShovel], [openwire.ShovelProperty]). On such a connection:
//
//   - The broker announces its ID also over STOMP, so that the commands can refuse a loop.
//   - Each delivery has a copy ID, made of the cluster ID and the log position of the message.
//   - A send keeps its message ID, original destination, redelivered flag and redelivery count.
//   - Over OpenWire, a send bypasses routes and expiry policies. If the queue has either, the user
//     needs the permission bypass for it, and the broker audits the connection's first such send.
//   - Over STOMP, a send with [stomp.HeaderRestore] bypasses only the routes, and needs that permission only for them.
//   - A send is refused if no queue, durable subscription or connected subscriber would receive it.
//   - Messages that a relay leaves unacknowledged are not marked as redelivered. A relay is any
//     OpenWire consumer, or a STOMP subscription with [stomp.HeaderRelay].
//   - Neither are those of a STOMP subscription that ends with [stomp.HeaderUnseen].
//   - A STOMP subscription with [stomp.HeaderExport] receives the type and the typed properties of a JMS
//     message, and a STOMP send can restore them.
//   - STOMP deliveries pause while the unacknowledged messages total 16 MiB, which bounds the shovel's memory.
//   - A slow topic subscriber is disconnected instead of losing messages without notice.
//   - A queue browser receives one message, a JSON array of [adminapi.Backlog].
package shovel
