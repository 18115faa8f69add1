package auth_test

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/auth"
)

const (
	hashTime     = 100 * time.Millisecond
	proxyAddress = "10.0.0.9"
)

func passwordOf(name string) string { return "password-of-" + name }

// newSlowAuthenticator returns an authenticator that computes one hash at a time. The users shop,
// billing and user0 to user29 have chosen passwords, and the user "generated" has a generated one.
func newSlowAuthenticator(t *testing.T, perHash time.Duration) *auth.Authenticator {
	auth.FakePBKDF2(t, perHash)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	_, generated := auth.NewPasscode()
	entries := []auth.Entry{{Name: "generated", Passcode: generated}}
	names := []string{"shop", "billing"}
	for i := range 30 {
		names = append(names, fmt.Sprint("user", i))
	}
	for _, name := range names {
		hash, err := auth.HashPassword(passwordOf(name))
		require.NoError(t, err)
		entries = append(entries, auth.Entry{Name: name, Passcode: hash})
	}
	return open(t, entries...)
}

// timeLogin logs in from the address of the proxy, and returns the duration of the attempt.
func timeLogin(ctx context.Context, g *auth.Authenticator, name, password string) (time.Duration, error) {
	begin := time.Now()
	_, err := g.Login(ctx, auth.Credentials{Login: name, Passcode: password, Address: proxyAddress})
	return time.Since(begin), err
}

// repeatLogins starts 200 clients that log in until the test ends. The function credentials receives
// the number of the client and of its attempt.
func repeatLogins(t *testing.T, g *auth.Authenticator, credentials func(client, attempt int) auth.Credentials) {
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	for client := range 200 {
		clients.Go(func() {
			for attempt := 0; t.Context().Err() == nil; attempt++ {
				_, _ = g.Login(t.Context(), credentials(client, attempt))
			}
		})
	}
}

func TestFailedLoginsDoNotDelayOtherUsers(t *testing.T) {
	for name, c := range map[string]struct {
		after       time.Duration // time between the start of the failures and the valid login
		credentials func(client, attempt int) auth.Credentials
	}{
		"outdated password": {time.Millisecond, func(int, int) auth.Credentials {
			return auth.Credentials{Login: "shop", Passcode: "outdated", Address: proxyAddress}
		}},
		"guessed passwords": {time.Millisecond, func(client, attempt int) auth.Credentials {
			return auth.Credentials{Login: "shop", Passcode: fmt.Sprint(client, attempt), Address: proxyAddress}
		}},
		"random user names": {time.Millisecond, func(client, attempt int) auth.Credentials {
			return auth.Credentials{Login: fmt.Sprint(client, attempt), Passcode: "wrong", Address: proxyAddress}
		}},
		"many existing users": {5 * time.Second, func(client, _ int) auth.Credentials {
			return auth.Credentials{Login: fmt.Sprint("user", client%30), Passcode: "wrong", Address: proxyAddress}
		}},
		"many addresses": {time.Millisecond, func(client, _ int) auth.Credentials {
			return auth.Credentials{Login: "shop", Passcode: "wrong", Address: fmt.Sprint("10.1.0.", client)}
		}},
	} {
		for _, after := range batontest.Sample([]time.Duration{c.after, 3*time.Minute + time.Millisecond}, 2) {
			t.Run(fmt.Sprint(name, " for ", after), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g := newSlowAuthenticator(t, hashTime)
					repeatLogins(t, g, c.credentials)
					synctest.Sleep(after)
					took, err := timeLogin(t.Context(), g, "billing", passwordOf("billing"))
					require.NoError(t, err)
					require.LessOrEqual(t, took, 2*hashTime, "the login waits for at most one other hash")
				})
			})
		}
	}
}

// During a password change, instances with the old password do not lock out the updated instances.
func TestOutdatedPasswordDoesNotBlockCurrentPassword(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newSlowAuthenticator(t, hashTime)
		repeatLogins(t, g, func(int, int) auth.Credentials {
			return auth.Credentials{Login: "shop", Passcode: "outdated", Address: proxyAddress}
		})
		synctest.Sleep(20 * time.Second)
		var updated sync.WaitGroup
		begin := time.Now()
		for range 50 {
			updated.Go(func() {
				if _, err := timeLogin(t.Context(), g, "shop", passwordOf("shop")); err != nil {
					t.Error(err)
				}
			})
		}
		updated.Wait()
		require.LessOrEqual(t, time.Since(begin), time.Second+2*hashTime)
	})
}

// The response time does not reveal whether a user exists, even if a hash takes seconds.
func TestFailedLoginsTakeConstantTime(t *testing.T) {
	for _, perHash := range []time.Duration{hashTime, 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			g := newSlowAuthenticator(t, perHash)
			for range 3 { // the address is throttled in the third round
				var times []time.Duration
				for _, name := range []string{"unknown", "shop", "generated", "unknown too", "billing"} {
					took, err := timeLogin(t.Context(), g, name, "wrong")
					require.ErrorIs(t, err, auth.ErrRefused)
					times = append(times, took)
					require.Equal(t, times[0], took, name)
				}
			}
		})
	}
}

// A client that abandons its attempts cannot test more passwords than a client that waits.
func TestAbandonedGuessesAreThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newSlowAuthenticator(t, hashTime)
		_, err := timeLogin(t.Context(), g, "shop", passwordOf("shop"))
		require.NoError(t, err)
		guess := func(password string) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			_, err := timeLogin(ctx, g, "shop", password)
			return err
		}
		for i, begin := 0, time.Now(); time.Since(begin) < 20*time.Second; i++ {
			require.Error(t, guess(fmt.Sprint(i)))
		}
		require.LessOrEqual(t, g.RefusedLogins(), uint64(10+20))
		require.Error(t, guess("wrong"))
		require.ErrorIs(t, guess(passwordOf("shop")), auth.ErrBusy, "the cache must not confirm a guess")
	})
}
