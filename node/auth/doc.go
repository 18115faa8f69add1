// Package auth knows who may do what: the users of a cluster, their passcodes,
// what each may send to and receive from, and their roles for operators. It reads
// one file, which is the same on all nodes:
//
//	users:
//	  - name: billing
//	    passcode: s1:SALT:HASH        # baton user add makes it
//	    send: [/queue/invoices.>, /topic/audit]
//	    receive: [/queue/orders.billing]
//	  - {name: ann, passcode: "p1:600000:SALT:HASH", role: operate}
//
// A user may do what is listed, and nothing else. A rule is a queue or a topic, or
// a pattern of them, as in the policies of destinations. Who subscribes to a
// pattern needs one rule that covers all that the pattern can ever stand for.
//
// # Passcodes
//
// Those that Baton makes have 130 random bits. Nobody can try so many, so one
// round of SHA-256 keeps them (s1), and thousands of clients that come back
// after a failover cost nothing. What people choose is kept by PBKDF2 (p1), which is
// slow on purpose; a Gate remembers which passcode was right, and never uses more
// than half of the processors.
//
// Whoever fails learns nothing from the time that it takes: if there is a p1 in the
// file, each failure costs as much as the slowest of them, an unknown name too.
package auth
