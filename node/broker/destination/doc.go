// Package destination parses destination names and maps them to queue names in the log. It has no
// locks, clock or I/O.
//
// # Client notation
//
//	/queue/NAME              a queue
//	NAME                     a queue, if NAME does not start with a slash
//	/topic/NAME              a topic
//	/temp-queue/ALIAS        a temporary queue of this connection
//	/temp-topic/ALIAS        a temporary topic of this connection
//	/remote-temp-queue/NAME  a temporary queue of any connection, for sending
//	/remote-temp-topic/NAME  a temporary topic of any connection, for sending
//
// A name consists of segments separated by dots. In a pattern, "*" matches exactly one segment, and
// a final ">" matches zero or more. For example, "a.>" matches a, a.b and a.b.c. A comma-separated
// list is a composite destination, and each part receives the message.
//
// # Operator notation
//
// Commands, the console and the admin API use [ParseInput]. It also accepts:
//
//	queue://NAME, topic://NAME            the JMS notation
//	temp-queue://NAME, temp-topic://NAME  a temporary destination of any connection
//	durable:CLIENT:NAME                   a durable subscription
//
// The name of a queue can itself start with a prefix or a scheme. Print it with [DisplayQueue], so that
// commands read it as the same queue.
//
// # Internal names
//
// The log stores only queues. Internal queue names start with a control character, which clients
// cannot send:
//
//	0x01 digit NAME               one priority level of the queue NAME
//	0x02 CLIENT 0x00 NAME 0x00 N  generation N of a durable subscription
//	0x03 NAME                     a system queue, such as the schedule
//
// Operators see and use the result of [Label] instead.
package destination
