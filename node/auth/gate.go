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

// Errors of Login. Their texts are for the client.
var (
	ErrRefused = errors.New("login or passcode is not accepted")
	ErrBusy    = errors.New("the login could not be checked in time: try again")
)

// Credentials are what somebody who wants to come in shows.
type Credentials struct {
	Login, Passcode string
	// Certified is the user that a client certificate names which was verified, ""
	// without one. It needs no passcode.
	Certified string
	Address   string // of the host it comes from
}

// Gate lets users in. It may be used by many at once.
type Gate struct {
	path  string
	log   *slog.Logger
	users atomic.Pointer[Users]

	work    chan struct{} // a token for each processor that may check slow passcodes
	brake   brake
	failed  atomic.Uint64
	refused Quota // of log lines
	denied  Quota

	seen struct {
		sync.Mutex
		from map[string]bool // users and their addresses, at most addressesKept
	}

	key    string // of proofs
	proofs struct {
		sync.Mutex
		of map[string]string // by the hash in the file: the passcode that fitted, under key
	}
}

// Open reads the file of users. The error names it and, if it can, the line.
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

// Users returns those of the file as it was read last.
func (g *Gate) Users() *Users { return g.users.Load() }

// Reload reads the file again. It says whether that changed anything; after an error
// all stays as it was.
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

// Refused is how many logins were refused.
func (g *Gate) Refused() uint64 { return g.failed.Load() }

// Renew returns what has become of a user who is in: nil if the name is gone, has
// another passcode or lost a right, and so has to log in again.
func (g *Gate) Renew(u *User) *User {
	if now := g.Users().Find(u.Name); now != nil && now.Keeps(u) {
		return now
	}
	return nil
}

// Login returns the user. It may take seconds if somebody at the same address tries
// passcodes, and ends with ctx. Errors: ErrRefused, ErrBusy.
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
	// A passcode that a person chose can be guessed. If the right one passed the brake from
	// anywhere, nobody would have to wait for the answer to a wrong one.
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
		fits := g.knows(u, c.Passcode) || users.check(u, c.Passcode) // somebody else with this login may have been first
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

// nobody is whom an unknown name is compared with.
var nobody = &User{passcode: secret{salt: "0123456789abcdef"}}

// knows is the quick part of a login: made passcodes, and chosen ones that were right
// before.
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

// entered logs a login from where the user has not been yet: after a failover thousands come
// back at once.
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

// cameFrom says whether a user has logged in from an address before.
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

// check is the slow part: it takes the same time for everybody, whether there is such
// a user or not.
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

// nameShown bounds what the log says of a login, which may be anything, in bytes.
const nameShown = 64

func (g *Gate) refuse(c Credentials, why string) error {
	g.failed.Add(1)
	if more, ok := g.refused.Next(time.Now()); ok {
		name := cmp.Or(c.Certified, c.Login)
		g.log.Info("login refused", append(more, "user", name[:min(len(name), nameShown)], "remote", c.Address, "why", why)...)
	}
	return ErrRefused
}

// Denied logs what a user was refused, and which rule would nearly have allowed it.
func (g *Gate) Denied(d *Denial, address string) {
	if more, ok := g.denied.Next(time.Now()); ok {
		if d.Closest != "" {
			more = append(more, "closest_rule", d.Closest)
		}
		g.log.Info("refused: "+d.Error(), append(more, "user", d.User, "remote", address)...)
	}
}
