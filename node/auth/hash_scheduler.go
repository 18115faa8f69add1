package auth

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"
)

// hashScheduler shares the CPU time for PBKDF2 between user names. Each name computes one hash at a
// time. All names with a recent failure together get one place in the queue per slot, so any other
// name waits for at most one of their hashes.
type hashScheduler struct {
	names      keyedMutex
	failures   windowCounter // by user name
	retrySlots semaphore     // held in addition to a slot by names with a recent failure
	slots      semaphore     // limits concurrent PBKDF2 computations
	latest     atomic.Pointer[hashTiming]
}

// hashTiming is the measured duration of a failed PBKDF2 verification.
type hashTiming struct {
	duration time.Duration
	at       time.Time
}

// hashTimingLifetime is how long a hashTiming is assumed to reflect the load of the machine.
const hashTimingLifetime = 5 * time.Second

func newHashScheduler() *hashScheduler {
	n := max(1, runtime.GOMAXPROCS(0)/2)
	return &hashScheduler{retrySlots: make(semaphore, n), slots: make(semaphore, n)}
}

// acquireSlot waits until a user name may compute a hash. A name with a recent failure also needs a retry
// slot. The caller holds the name's mutex, and calls release unless the error is ErrBusy.
func (h *hashScheduler) acquireSlot(ctx context.Context, name throttleKey) (release func(), err error) {
	if h.failures.recent(name) == 0 {
		err = h.slots.acquire(ctx)
		return h.slots.release, err
	}
	if err := h.retrySlots.acquire(ctx); err != nil {
		return nil, err
	}
	if err := h.slots.acquire(ctx); err != nil {
		h.retrySlots.release()
		return nil, err
	}
	return func() {
		h.slots.release()
		h.retrySlots.release()
	}, nil
}

// verifySlow verifies the passcodes of c with PBKDF2, and caches a match. u is nil for an unknown
// user. It returns ErrRefused or ErrBusy.
//
// A name without a PBKDF2 hash waits in the same queues, but then sleeps for the duration of a hash
// without a slot. Random user names thus take as long as real ones, and use almost no CPU time.
func (g *Authenticator) verifySlow(ctx context.Context, users *Users, u *User, c Credentials) error {
	scheduler := g.hashes
	name := keyOf(c.Login)
	unlock, err := scheduler.names.lock(ctx, name)
	if err != nil {
		return err
	}
	defer unlock()
	if g.verifyCached(u, c) { // a login from another address has filled the cache
		return nil
	}
	release, err := scheduler.acquireSlot(ctx, name)
	if err != nil {
		return err
	}

	timing := scheduler.latest.Load()
	haveTiming := timing != nil && time.Since(timing.at) < hashTimingLifetime
	simulatesHash := !u.hasChosenPasscode() && haveTiming
	if simulatesHash {
		release()
		time.Sleep(timing.duration * time.Duration(len(c.passcodes()))) // like a hash, this ignores ctx
		scheduler.failures.add(name)
		return ErrRefused
	}

	defer release()
	matches := g.hashPasscodes(users, u, c)
	if matches {
		return nil
	}
	scheduler.failures.add(name)
	return ErrRefused
}

// hashPasscodes reports whether a passcode of c matches u, and caches a match. It records the duration of
// each failed hash, which verifySlow imitates for names without a hash. The caller holds a slot.
func (g *Authenticator) hashPasscodes(users *Users, u *User, c Credentials) bool {
	for _, passcode := range c.passcodes() {
		begin := time.Now()
		if users.verifyPBKDF2(u, passcode) {
			g.cachePasscode(u, passcode)
			return true
		}
		g.hashes.latest.Store(&hashTiming{duration: time.Since(begin), at: time.Now()})
	}
	return false
}

// verifyPBKDF2 reports whether the passcode matches the user's PBKDF2 hash. It always computes maxRounds
// iterations, so it takes the same time for every user, including an unknown (nil) one.
func (u *Users) verifyPBKDF2(user *User, passcode string) (matches bool) {
	roundsDone := 0
	if user.hasChosenPasscode() {
		matches = user.passcode.verify(passcode)
		roundsDone = user.passcode.rounds
	}
	if roundsDone < u.maxRounds {
		deriveKey(passcode, dummyUser.passcode.salt, u.maxRounds-roundsDone)
	}
	return matches
}

// hasChosenPasscode reports whether u has a PBKDF2 hash. u may be nil.
func (u *User) hasChosenPasscode() bool { return u != nil && u.passcode.rounds > 0 }
