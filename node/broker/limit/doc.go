// Package limit defines the error for a client that exceeds a resource limit. The error names the
// setting that raises the limit, and the servers log it.
//
// # Shares of --memory
//
// broker.Limits and connector.Limits declare the limits that they enforce. Each kind of client memory has
// its own budget.Budget across all clients, so that one kind cannot starve the others. node/config_memory.go
// gives each one a fixed share of --memory. The metric baton_client_memory_bytes reports their use.
//
//   - "bodies" covers large bodies and headers that are being received. A body uses twice its size.
//     At the limit, reading pauses. One body that extends its reservation may exceed the limit.
//   - "transactions" covers open and prepared transactions. An empty one counts 2 KiB and its name.
//     At the limit, the transaction is rejected. A session may still use 16 KiB to acknowledge and
//     to send. Above half of the limit, the messages move to a temporary file. Those that are read
//     from it or copied for a commit may exceed the limit by the largest transaction.
//   - "proposals" covers uncommitted proposals, with 8 MiB and 2,048 frames per session. At the limit,
//     reading pauses. Up to 16 KiB per session are exempt, so that acknowledgements are still processed.
//   - "waiting" covers sends that a full queue or subscriber blocks, with 8 MiB and 2,048 sends per
//     session. At the limit, reading pauses after the send, or before its body if that is large. A small
//     send that requests a receipt fails instead, unless its wait is unlimited or its connection consumes.
//   - "connections" covers subscriptions, producers, temporary destinations, unacknowledged deliveries
//     and read buffers, beyond 16 KiB per connection. Buffers stop growing at a quarter, and prefetching
//     pauses at three quarters. At the limit, the operation fails.
//   - "batches" covers further deliveries to one paused consumer at a time, so that it can complete a batch
//     of acknowledgements. At the limit, the consumer waits for the acknowledgements of others.
//   - "replies" covers the replies that are kept for missing temporary queues.
//   - "topics" covers topics and temporary queues. A message counts once, plus about 200 bytes per
//     further subscriber. At the limit, the slowest receiver is disconnected, unless a topic has another
//     slow-subscriber policy. A temporary queue rejects a send at half of the share.
//   - "selectors" covers compiled selectors. Selectors above 8 KiB may use seven eighths of it. At the
//     limit, the subscription or listing is refused. Selector indexes may use three quarters of the same
//     amount, at about 25 bytes per message and index. Consumers scan the messages that no index covers.
//   - "outputs" covers pending output beyond 16 KiB per connection. At the limit, deliveries to the
//     connection pause. Acknowledgements, receipts and the advisories of trackers continue. A quarter above
//     the limit, clients with unread receipts and advisories are disconnected.
//
// # Other limits
//
//   - --max-queues counts queues. A priority or a long name counts extra. At the limit, an operation that
//     would create a queue fails. Dead letters and stored queues are exempt.
//   - --max-consumers counts consumers, and a wildcard counts once per queue. At the limit, the subscription
//     fails. For a later queue, the connection with the most wildcard consumers is closed.
//   - Advisories for removed destinations may use 24 MiB for each kind of destination. At the limit, a
//     client that has not read them is disconnected.
//   - All queues together remember 100,000 message groups without unacknowledged messages, at about 250
//     bytes each. Queues with more than an equal share forget their least recently used groups.
package limit
