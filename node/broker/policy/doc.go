// Package policy defines per-destination policies: redelivery, dead-lettering, expiry, limits,
// alarms, slow subscribers and idle timeouts. It performs no I/O.
//
// A [Table] is a list of rules. The first rule that matches a destination applies, and settings
// that it omits keep their defaults. [Keys] lists the settings. In the node configuration file, rules
// look like this:
//
//	destinations:
//	  - match: /queue/orders.>
//	    redelivery:
//	      max: 6             # redeliveries before dead-lettering; -1 is no limit; the default is auto
//	      delay: 1s          # delay after the first NACK
//	      multiplier: 2      # factor applied to the delay after each further NACK
//	      max-delay: 1m
//	      nack: redeliver    # or dead-letter, as in ActiveMQ
//	      poison-ack: dead-letter # or redeliver, as with ActiveMQ's redeliveryPlugin
//	    dead-letter:
//	      queue: DLQ.orders  # or a template, such as "DLQ.{name}"
//	      expiry: 0s         # time to live of a dead letter; 0 is no expiry
//	      expired: true      # also dead-letter expired messages
//	      non-persistent: auto # those that have not expired; or true, or false
//	      discard: false     # true drops messages instead of dead-lettering them
//	    expiry:
//	      default: 24h       # time to live if the message sets none; 0 is no expiry
//	      max: 48h           # maximum time to live; 0 is no limit
//	    limits:
//	      messages: 1000000  # 0 is no limit
//	      bytes: 10GiB
//	      message-size: 1MiB
//	      wait: 30s          # how long a send to a full queue blocks before it fails; the default is auto
//	    alarm:               # thresholds for warnings; all are off by default
//	      messages: 10000
//	      oldest: 5m
//	      no-consumer: true  # warn if the queue has messages but no consumer
//	    prefetch: 100        # used if a STOMP consumer sets none
//	    jms-prefetch: 100    # replaces the default prefetch of the Java client
//	    ignore-priority: false # true delivers messages in send order
//	    inactive-timeout: 0s # remove a queue without messages and consumers; 0 is never
//	  - match: /topic/prices.>
//	    offline-timeout: 72h # remove a durable subscription without a consumer; 0 is never
//	    slow-subscriber:
//	      action: block      # or disconnect-slowest, drop-oldest or disconnect
//	      messages: 10000    # backlog of one subscriber; 0 is no limit but memory
//	      timeout: 30s       # a blocked send is refused after this time; 0 is no limit
//
// The message and byte limits block producers and scheduled messages. Dead letters and messages moved by an
// operator count toward the limits, but are admitted even if the queue is full.
package policy
