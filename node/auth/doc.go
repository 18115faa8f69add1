// Package auth implements authentication and authorization: users, passcodes, send, receive and
// bypass permissions, and operator roles. It reads one users file, which must be the same on all
// nodes:
//
//	users:
//	  - name: billing
//	    passcode: s1:SALT:HASH        # written by baton user add
//	    send: [/queue/invoices.>, /topic/audit]
//	    receive: [/queue/orders.billing]
//	  - {name: ann, passcode: "p1:600000:SALT:HASH", role: operate}
//
// A user has only the listed permissions. Each rule is a queue, a topic or a wildcard pattern, as
// in destination policies. A wildcard subscription requires one rule that covers every destination
// that the pattern can match.
//
// # Anonymous clients
//
// One user can have "anonymous: true". Messaging clients without credentials act as that user. Only
// [Authenticator.LoginClient] returns the anonymous user, and the admin API does not call it.
//
// # Passcodes
//
// Generated passcodes have 130 random bits and cannot be guessed, so they are stored as one round
// of salted SHA-256 (s1). This keeps logins cheap when thousands of clients reconnect after a
// failover. User-chosen passcodes are stored with PBKDF2 (p1), which is deliberately slow. An
// [Authenticator] caches successful verifications and uses at most half of the CPUs for PBKDF2.
//
// To prevent timing attacks, every failed login takes as long as the slowest hash in the file, even
// if the user name is unknown.
//
// # Throttling
//
// Many users can share the address of a proxy, so no login waits for the delay of another user
// name. Each name gets one attempt at a time from each address. After 10 failures from an address
// within a minute, each failure takes one second. Only existing users with a chosen passcode need
// PBKDF2, and names without a recent failure go first. Known and unknown names pass through the
// same queues and counters, which have a fixed maximum size.
package auth
