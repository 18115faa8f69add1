package auth_test

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/auth"
)

// writeUsersFile writes a users file and returns its path.
func writeUsersFile(t testing.TB, entries ...auth.Entry) string {
	t.Helper()
	var text []byte
	for _, e := range entries {
		var err error
		text, err = auth.Add(text, e)
		require.NoError(t, err)
	}
	path := filepath.Join(t.TempDir(), "users.yaml")
	require.NoError(t, os.WriteFile(path, text, 0o600))
	return path
}

// fastPBKDF2Hash returns a hash in the stored p1 format, with the minimum number of iterations.
func fastPBKDF2Hash(t testing.TB, passcode string) string {
	t.Helper()
	const salt, rounds = "sixteen bytes...", 100_000
	key, err := pbkdf2.Key(sha256.New, passcode, []byte(salt), rounds, sha256.Size)
	require.NoError(t, err)
	return fmt.Sprintf("p1:%d:%s:%s", rounds, base64.RawURLEncoding.EncodeToString([]byte(salt)), base64.RawURLEncoding.EncodeToString(key))
}

func open(t testing.TB, entries ...auth.Entry) *auth.Authenticator {
	t.Helper()
	g, err := auth.Open(writeUsersFile(t, entries...), nil)
	require.NoError(t, err)
	return g
}

func TestLogin(t *testing.T) { synctest.Test(t, testLogin) }

func testLogin(t *testing.T) {
	made, kept := auth.NewPasscode()
	own := fastPBKDF2Hash(t, "correct horse battery")
	g := open(t, auth.Entry{Name: "made", Passcode: kept}, auth.Entry{Name: "own", Passcode: own}, auth.Entry{Name: "certified"})
	for _, c := range []struct {
		who  auth.Credentials
		want string
	}{
		{auth.Credentials{Login: "made", Passcode: made}, "made"},
		{auth.Credentials{Login: "own", Passcode: "correct horse battery"}, "own"},
		{auth.Credentials{Login: "own", Passcode: "correct horse battery"}, "own"}, // served from the cache
		{auth.Credentials{Certified: "certified"}, "certified"},
		{auth.Credentials{Login: "own", Passcode: "correct horse"}, ""},
		{auth.Credentials{Login: "own", Passcode: made}, ""},
		{auth.Credentials{Login: "made", Passcode: made + "x"}, ""},
		{auth.Credentials{Login: "made"}, ""},
		{auth.Credentials{Passcode: made}, ""},
		{auth.Credentials{}, ""},
		{auth.Credentials{Login: "certified"}, ""},
		{auth.Credentials{Certified: "other"}, ""},
		{auth.Credentials{Certified: "other", Login: "made", Passcode: made}, ""},
	} {
		u, err := g.Login(t.Context(), c.who)
		if c.who.Login == "" && c.who.Certified == "" {
			require.ErrorIs(t, err, auth.ErrRefused)
			require.ErrorContains(t, err, "no user name was given")
			continue
		}
		if c.want == "" {
			require.Equal(t, auth.ErrRefused, err, "the same for each: %+v", c.who)
			continue
		}
		require.NoError(t, err, "%+v", c.who)
		require.Equal(t, c.want, u.Name)
	}
}

// A thousand logins with the same user-chosen passcode run PBKDF2 only once.
func TestPasswordVerificationIsCached(t *testing.T) {
	own := fastPBKDF2Hash(t, "correct horse battery")
	g := open(t, auth.Entry{Name: "own", Passcode: own})
	login := func() {
		_, err := g.Login(t.Context(), auth.Credentials{
			Login:    "own",
			Passcode: "correct horse battery",
			Address:  "10.0.0.1",
		})
		require.NoError(t, err)
	}
	begin := time.Now()
	login()
	once := time.Since(begin)
	begin = time.Now()
	var all sync.WaitGroup
	for range 1000 {
		all.Go(login)
	}
	all.Wait()
	require.Less(t, time.Since(begin), 200*once, "of 1000 times as much, if each were checked")
}

// An address that guesses passcodes gets one answer per second. Other addresses and valid logins
// are not delayed.
func TestFailedLoginsAreThrottled(t *testing.T) {
	made, kept := auth.NewPasscode()
	path := writeUsersFile(t, auth.Entry{Name: "made", Passcode: kept})
	var log strings.Builder
	synctest.Test(t, func(t *testing.T) {
		g, err := auth.Open(path, slog.New(slog.NewTextHandler(&log, nil)))
		require.NoError(t, err)
		begin := time.Now()
		try := func(address, passcode string) {
			_, _ = g.Login(t.Context(), auth.Credentials{Login: "made", Passcode: passcode, Address: address})
		}
		for range 10 {
			try("2001:db8::1", "wrong")
		}
		require.Zero(t, time.Since(begin), "ten are free")
		var all sync.WaitGroup
		for i := range 20 {
			all.Go(func() { try(fmt.Sprintf("2001:db8::%d", i), "wrong") })
		}
		synctest.Wait()
		try("2001:db8::1", made)
		try("10.0.0.1", "wrong")
		require.Zero(t, time.Since(begin))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		_, err = g.Login(ctx, auth.Credentials{Login: "made", Passcode: "wrong", Address: "2001:db8::1"})
		require.ErrorIs(t, err, auth.ErrBusy)
		all.Wait()
		require.Equal(t, 20*time.Second, time.Since(begin))
		synctest.Sleep(time.Minute)
		begin = time.Now()
		for range 50 {
			try("10.0.0.1", "wrong")
		}
		require.Equal(t, 40*time.Second, time.Since(begin))
	})
	require.LessOrEqual(t, strings.Count(log.String(), "authentication failed"), 60, "two minutes")
	require.NotContains(t, log.String(), made)
	require.Contains(t, log.String(), "remote=10.0.0.1")
}

// A correct guess is throttled like a wrong one, so an attacker cannot skip the delay.
func TestCorrectGuessIsThrottled(t *testing.T) {
	const right = "correct horse battery"
	path := writeUsersFile(t, auth.Entry{Name: "ann", Passcode: fastPBKDF2Hash(t, right)})
	synctest.Test(t, func(t *testing.T) {
		g, err := auth.Open(path, nil)
		require.NoError(t, err)
		try := func(address, passcode string, patience time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			_, err := g.Login(ctx, auth.Credentials{Login: "ann", Passcode: passcode, Address: address})
			return err
		}
		require.NoError(t, try("2001:db8::1", right, time.Hour))
		for range 10 {
			require.ErrorIs(t, try("2001:db8::2", "wrong", time.Hour), auth.ErrRefused)
		}
		go func() { _ = try("2001:db8::2", "wrong", time.Hour) }()
		synctest.Wait()
		require.ErrorIs(t, try("2001:db8::2", "wrong", time.Millisecond), auth.ErrBusy)
		require.ErrorIs(t, try("2001:db8::2", right, time.Millisecond), auth.ErrBusy)
		require.NoError(t, try("2001:db8::1", right, time.Millisecond), "a neighbour cannot lock her out")
		require.NoError(t, try("2001:db8::2", right, time.Hour))
	})
}

func TestReload(t *testing.T) {
	made, kept := auth.NewPasscode()
	_, other := auth.NewPasscode()
	path := writeUsersFile(t, auth.Entry{Name: "a", Passcode: kept, Send: []string{"/queue/a.>"}})
	g, err := auth.Open(path, nil)
	require.NoError(t, err)
	changed, err := g.Reload()
	require.NoError(t, err)
	require.False(t, changed)
	u, err := g.Login(t.Context(), auth.Credentials{Login: "a", Passcode: made})
	require.NoError(t, err)

	require.NoError(t, os.WriteFile(path, []byte("users: [{name: a, passcode: clear}]"), 0o600))
	_, err = g.Reload()
	require.ErrorContains(t, err, "users.yaml, line 1: the passcode")
	require.Equal(t, u, g.Revalidate(u), "a bad file changes nothing")

	for _, c := range []struct {
		now  auth.Entry
		stay bool
	}{
		{
			auth.Entry{
				Name:     "a",
				Passcode: kept,
				Send:     []string{"/queue/>"},
				Receive:  []string{"/queue/b"},
				Role:     "view",
			},
			true,
		},
		{auth.Entry{Name: "a", Passcode: kept, Send: []string{"/queue/a.*"}}, false},
		{auth.Entry{Name: "a", Passcode: kept}, false},
		{auth.Entry{Name: "a", Passcode: other, Send: []string{"/queue/a.>"}}, false},
		{auth.Entry{Name: "a", Send: []string{"/queue/a.>"}}, false},
		{auth.Entry{Name: "b", Passcode: kept, Send: []string{"/queue/a.>"}}, false},
	} {
		text, err := auth.Add(nil, c.now)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, text, 0o600))
		changed, err := g.Reload()
		require.NoError(t, err)
		require.True(t, changed)
		require.Equal(t, c.stay, g.Revalidate(u) != nil, "%+v", c.now)
	}
}

func TestLoadRejectsWorldWritableFile(t *testing.T) {
	path := writeUsersFile(t, auth.Entry{Name: "a"})
	require.NoError(t, os.Chmod(path, 0o666))
	_, err := auth.Open(path, nil)
	require.ErrorContains(t, err, "is world-writable (mode 0666); run: chmod 640")
}

func TestPasswordInAUserNameIsNotRepeated(t *testing.T) {
	password, hash := auth.NewPasscode()
	var log strings.Builder
	g, err := auth.Open(writeUsersFile(t, auth.Entry{Name: "ann", Passcode: hash}), slog.New(slog.NewTextHandler(&log, nil)))
	require.NoError(t, err)
	for _, login := range []string{"ann:" + password, "ann/" + password, password, "ann"} {
		_, err = g.LoginClient(t.Context(), auth.Credentials{Login: login, Passcode: "wrong"})
		require.ErrorIs(t, err, auth.ErrRefused)
	}
	require.NotContains(t, log.String(), password)
	require.Contains(t, log.String(), "login=ann ")
	require.NotContains(t, auth.CheckName("ann:"+password).Error(), password)
}
