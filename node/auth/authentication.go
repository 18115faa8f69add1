package auth

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Errors returned by [Authenticator.Login]. Their text is safe to send to the client.
var (
	ErrRefused = errors.New("authentication failed (wrong user name or password)")
	ErrBusy    = errors.New("authentication timed out because the node is busy; try again")
)

// Credentials are the data that a client presents to log in.
type Credentials struct {
	Login, Passcode string
	// Certified is the user name in a verified client certificate, or "" if there is none. A
	// certified user needs no passcode.
	Certified string
	Address   string // IP address of the client
}

// Authenticator verifies logins against a users file. It is safe for concurrent use.
type Authenticator struct {
	path  string
	log   *slog.Logger
	users atomic.Pointer[Users]

	hashSlots  chan struct{} // semaphore that limits concurrent PBKDF2 computations
	throttle   loginThrottle
	failed     atomic.Uint64
	refusedLog LogLimiter // limits log lines about refused logins
	deniedLog  LogLimiter

	knownAddresses struct {
		sync.Mutex
		from map[string]bool // set of "user address" pairs that have logged in; at most maxTrackedAddresses
	}

	cacheKey string // random HMAC key for the passcode cache
	cache    struct {
		sync.Mutex
		of map[string]string // passcode cache: maps a stored hash to the HMAC of the verified passcode
	}
}

// Open returns an Authenticator for a users file. log may be nil. Errors include the file name and,
// if known, the line number.
func Open(path string, log *slog.Logger) (*Authenticator, error) {
	g := &Authenticator{path: path, log: cmp.Or(log, slog.New(slog.DiscardHandler)), cacheKey: rand.Text(), hashSlots: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
	g.cache.of = map[string]string{}
	u, err := Load(path)
	if err != nil {
		return nil, err
	}
	g.users.Store(u)
	return g, nil
}

// Users returns the most recently loaded users.
func (g *Authenticator) Users() *Users { return g.users.Load() }

// Reload reads the users file again and reports whether it has changed. After an error, the
// previous users remain in effect.
func (g *Authenticator) Reload() (changed bool, err error) {
	before := g.Users()
	u, err := loadIfChanged(g.path, before)
	if err != nil || u == before {
		return false, err
	}
	g.users.Store(u)
	g.cache.Lock()
	defer g.cache.Unlock()
	clear(g.cache.of)
	return true, nil
}

// RefusedLogins returns the number of failed logins since Open.
func (g *Authenticator) RefusedLogins() uint64 { return g.failed.Load() }

// Revalidate returns the current definition of a logged-in user. It returns nil if the user was
// removed, has a new passcode or has lost a permission. The client must then log in again.
func (g *Authenticator) Revalidate(u *User) *User {
	if now := g.Users().Find(u.Name); now != nil && now.RetainsAccessOf(u) {
		return now
	}
	return nil
}

// Login authenticates a client and returns its user, or [ErrRefused]. It can take seconds if the
// client's address is throttled. It returns [ErrBusy] if ctx ends first.
func (g *Authenticator) Login(ctx context.Context, c Credentials) (*User, error) {
	u, err := g.authenticate(ctx, c)
	if err == nil {
		g.recordLogin(u.Name, c.Address)
	}
	return u, err
}

func (g *Authenticator) authenticate(ctx context.Context, c Credentials) (*User, error) {
	users := g.Users()
	if c.Certified != "" {
		if u := users.Find(c.Certified); u != nil {
			return u, nil
		}
		return nil, g.refuseLogin(c, "the certificate's user is not in the users file")
	}
	u := users.Find(c.Login)
	// A user-chosen passcode bypasses the throttle only if the user has logged in from this address
	// before. Otherwise an attacker could detect wrong guesses without waiting out the delay.
	if g.verifyCached(u, c.Passcode) && (u.passcode.rounds == 0 || g.hasLoggedInFrom(u.Name, c.Address)) {
		return u, nil
	}
	leave, err := g.throttle.acquire(ctx, c.Address)
	if err != nil {
		return nil, ErrBusy
	}
	defer leave()
	if g.verifyCached(u, c.Passcode) {
		return u, nil
	}
	if users.maxRounds > 0 {
		select {
		case g.hashSlots <- struct{}{}:
		case <-ctx.Done():
			return nil, ErrBusy
		}
		fits := g.verifyCached(u, c.Passcode) || users.verifySlow(u, c.Passcode) // a concurrent login may have filled the cache
		<-g.hashSlots
		if fits {
			g.cachePasscode(u, c.Passcode)
			return u, nil
		}
	}
	why := "wrong password"
	if u == nil {
		why = "unknown user"
	}
	err = g.refuseLogin(c, why)
	g.throttle.recordFailure(ctx, c.Address)
	return nil, err
}

// dummyUser replaces an unknown user, so that the login takes as long as for a known user.
var dummyUser = &User{passcode: passcodeHash{salt: "0123456789abcdef"}}

// verifyCached is the fast path of a login. It verifies generated passcodes, and user-chosen
// passcodes that are in the cache.
func (g *Authenticator) verifyCached(u *User, passcode string) bool {
	u = cmp.Or(u, dummyUser)
	if u.passcode.rounds == 0 {
		return u.passcode.verify(passcode)
	}
	g.cache.Lock()
	defer g.cache.Unlock()
	proof, ok := g.cache.of[u.passcode.hash]
	return ok && hmac.Equal([]byte(proof), []byte(g.cacheMAC(passcode)))
}

// recordLogin remembers a user's address. It logs only the first login from each address, because
// thousands of clients reconnect after a failover.
func (g *Authenticator) recordLogin(user, address string) {
	g.knownAddresses.Lock()
	defer g.knownAddresses.Unlock()
	if key := user + " " + address; !g.knownAddresses.from[key] {
		if len(g.knownAddresses.from) >= maxTrackedAddresses || g.knownAddresses.from == nil {
			g.knownAddresses.from = map[string]bool{}
		}
		g.knownAddresses.from[key] = true
		g.log.Info("first login from this address", "user", user, "remote", address)
	}
}

func (g *Authenticator) hasLoggedInFrom(user, address string) bool {
	g.knownAddresses.Lock()
	defer g.knownAddresses.Unlock()
	return g.knownAddresses.from[user+" "+address]
}

func (g *Authenticator) cacheMAC(passcode string) string {
	h := hmac.New(sha256.New, []byte(g.cacheKey))
	h.Write([]byte(passcode))
	return string(h.Sum(nil))
}

func (g *Authenticator) cachePasscode(u *User, passcode string) {
	g.cache.Lock()
	defer g.cache.Unlock()
	g.cache.of[u.passcode.hash] = g.cacheMAC(passcode)
}

// verifySlow verifies a passcode with PBKDF2. It takes the same time for every user, including an
// unknown (nil) one.
func (u *Users) verifySlow(x *User, passcode string) (fits bool) {
	done := 0
	if x != nil && x.passcode.rounds > 0 {
		fits, done = x.passcode.verify(passcode), x.passcode.rounds
	}
	if done < u.maxRounds {
		deriveKey(passcode, dummyUser.passcode.salt, u.maxRounds-done)
	}
	return fits
}

// maxLoggedName limits the length, in bytes, of an untrusted user name in the logs.
const maxLoggedName = 64

func (g *Authenticator) refuseLogin(c Credentials, why string) error {
	g.failed.Add(1)
	if more, ok := g.refusedLog.Allow(time.Now()); ok {
		name := cmp.Or(c.Certified, c.Login)
		g.log.Warn("authentication failed", append(more, "user", name[:min(len(name), maxLoggedName)], "remote", c.Address, "reason", why)...)
	}
	return ErrRefused
}

// LogDenial logs a denied operation together with the user's closest matching rule.
func (g *Authenticator) LogDenial(d *Denial, address string) {
	if more, ok := g.deniedLog.Allow(time.Now()); ok {
		if d.Closest != "" {
			more = append(more, "closest_rule", d.Closest)
		}
		g.log.Warn("permission denied", append(more, "user", d.User, "operation", d.Verb, "destination", d.Destination.String(), "remote", address)...)
	}
}
