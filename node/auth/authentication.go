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
	ErrRefused = errors.New("login or passcode is not accepted")
	ErrBusy    = errors.New("the login could not be checked in time: try again")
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
type Gate struct {
	path  string
	log   *slog.Logger
	users atomic.Pointer[Users]

	work    chan struct{} // semaphore that limits concurrent PBKDF2 computations
	brake   brake
	failed  atomic.Uint64
	refused Quota // limits log lines about refused logins
	denied  Quota

	seen struct {
		sync.Mutex
		from map[string]bool // known "user address" pairs, at most maxTrackedAddresses
	}

	key    string // random HMAC key for the passcode cache
	proofs struct {
		sync.Mutex
		of map[string]string // HMAC of the verified passcode, keyed by stored hash
	}
}

// Open returns an Authenticator for a users file. log may be nil. Errors include the file name and,
// if known, the line number.
func Open(path string, log *slog.Logger) (*Gate, error) {
	g := &Gate{path: path, log: cmp.Or(log, slog.New(slog.DiscardHandler)), key: rand.Text(), work: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))}
	g.proofs.of = map[string]string{}
	u, err := Load(path)
	if err != nil {
		return nil, err
	}
	g.users.Store(u)
	return g, nil
}

// Users returns the most recently loaded users.
func (g *Gate) Users() *Users { return g.users.Load() }

// Reload reads the users file again and reports whether it has changed. After an error, the
// previous users remain in effect.
func (g *Gate) Reload() (changed bool, err error) {
	before := g.Users()
	u, err := reload(g.path, before)
	if err != nil || u == before {
		return false, err
	}
	g.users.Store(u)
	g.proofs.Lock()
	defer g.proofs.Unlock()
	clear(g.proofs.of)
	return true, nil
}

// RefusedLogins returns the number of failed logins since Open.
func (g *Gate) Refused() uint64 { return g.failed.Load() }

// Revalidate returns the current definition of a logged-in user. It returns nil if the user was
// removed, has a new passcode or has lost a permission. The client must then log in again.
func (g *Gate) Renew(u *User) *User {
	if now := g.Users().Find(u.Name); now != nil && now.Keeps(u) {
		return now
	}
	return nil
}

// Login authenticates a client and returns its user, or [ErrRefused]. It can take seconds if the
// client's address is throttled. It returns [ErrBusy] if ctx ends first.
func (g *Gate) Login(ctx context.Context, c Credentials) (*User, error) {
	u, err := g.login(ctx, c)
	if err == nil {
		g.entered(u.Name, c.Address)
	}
	return u, err
}

func (g *Gate) login(ctx context.Context, c Credentials) (*User, error) {
	users := g.Users()
	if c.Certified != "" {
		if u := users.Find(c.Certified); u != nil {
			return u, nil
		}
		return nil, g.refuse(c, "the certificate is for no user of the file")
	}
	u := users.Find(c.Login)
	// A user-chosen passcode bypasses the throttle only from a known address. Otherwise an attacker
	// could treat any slow answer as a wrong guess and skip the delay.
	if g.knows(u, c.Passcode) && (u.passcode.rounds == 0 || g.cameFrom(u.Name, c.Address)) {
		return u, nil
	}
	leave, err := g.brake.enter(ctx, c.Address)
	if err != nil {
		return nil, ErrBusy
	}
	defer leave()
	if g.knows(u, c.Passcode) {
		return u, nil
	}
	if users.rounds > 0 {
		select {
		case g.work <- struct{}{}:
		case <-ctx.Done():
			return nil, ErrBusy
		}
		fits := g.knows(u, c.Passcode) || users.check(u, c.Passcode) // a concurrent login may have filled the cache
		<-g.work
		if fits {
			g.remember(u, c.Passcode)
			return u, nil
		}
	}
	why := "wrong passcode"
	if u == nil {
		why = "unknown user"
	}
	err = g.refuse(c, why)
	g.brake.failed(ctx, c.Address)
	return nil, err
}

// dummyUser stands in for an unknown user name, so that the login takes the usual time.
var nobody = &User{passcode: secret{salt: "0123456789abcdef"}}

// verifyCached is the fast path of a login. It verifies generated passcodes, and user-chosen
// passcodes that are in the cache.
func (g *Gate) knows(u *User, passcode string) bool {
	u = cmp.Or(u, nobody)
	if u.passcode.rounds == 0 {
		return u.passcode.fits(passcode)
	}
	g.proofs.Lock()
	defer g.proofs.Unlock()
	proof, ok := g.proofs.of[u.passcode.hash]
	return ok && hmac.Equal([]byte(proof), []byte(g.proof(passcode)))
}

// recordLogin remembers a user's address. It logs only the first login from each address, because
// thousands of clients reconnect after a failover.
func (g *Gate) entered(user, address string) {
	g.seen.Lock()
	defer g.seen.Unlock()
	if key := user + " " + address; !g.seen.from[key] {
		if len(g.seen.from) >= addressesKept || g.seen.from == nil {
			g.seen.from = map[string]bool{}
		}
		g.seen.from[key] = true
		g.log.Info("first login from this address", "user", user, "remote", address)
	}
}

// hasLoggedInFrom reports whether a user has logged in from an address before.
func (g *Gate) cameFrom(user, address string) bool {
	g.seen.Lock()
	defer g.seen.Unlock()
	return g.seen.from[user+" "+address]
}

func (g *Gate) proof(passcode string) string {
	h := hmac.New(sha256.New, []byte(g.key))
	h.Write([]byte(passcode))
	return string(h.Sum(nil))
}

func (g *Gate) remember(u *User, passcode string) {
	g.proofs.Lock()
	defer g.proofs.Unlock()
	g.proofs.of[u.passcode.hash] = g.proof(passcode)
}

// verifySlow verifies a passcode with PBKDF2. It takes the same time for every user, including an
// unknown (nil) one.
func (u *Users) check(x *User, passcode string) (fits bool) {
	done := 0
	if x != nil && x.passcode.rounds > 0 {
		fits, done = x.passcode.fits(passcode), x.passcode.rounds
	}
	if done < u.rounds {
		stretch(passcode, nobody.passcode.salt, u.rounds-done)
	}
	return fits
}

// maxLoggedName is the number of bytes of an untrusted user name that are logged.
const nameShown = 64

func (g *Gate) refuse(c Credentials, why string) error {
	g.failed.Add(1)
	if more, ok := g.refused.Next(time.Now()); ok {
		name := cmp.Or(c.Certified, c.Login)
		g.log.Info("login refused", append(more, "user", name[:min(len(name), nameShown)], "remote", c.Address, "why", why)...)
	}
	return ErrRefused
}

// LogDenial logs a denied operation together with the user's closest matching rule.
func (g *Gate) Denied(d *Denial, address string) {
	if more, ok := g.denied.Next(time.Now()); ok {
		if d.Closest != "" {
			more = append(more, "closest_rule", d.Closest)
		}
		g.log.Info("refused: "+d.Error(), append(more, "user", d.User, "remote", address)...)
	}
}
