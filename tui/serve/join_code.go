package serve

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"math/big"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"baton/node/pkg/sleep"
	"baton/repl/connlimit"
)

// A join code has codeGroups groups of codeGroupLength characters, which gives it 41.8 bits. The alphabet has no two
// characters that look alike on a projector.
const (
	codeAlphabet    = "acdefhjkmnprstuwxy2346789"
	codeGroups      = 3
	codeGroupLength = 3
)

const (
	// attemptDelay is the time after which an attempt is answered. With connectionsMax, it bounds the rate of guesses.
	attemptDelay = time.Second
	// codeLoginTimeout is the default of Config.LoginTimeout for a server with a join code.
	codeLoginTimeout = 2 * time.Minute
	// enrolledMax is the number of enrolled keys above which the oldest is forgotten.
	enrolledMax = 1000
)

// An enrolment admits the keys whose owners have typed the join code. It is safe for concurrent use.
type enrolment struct {
	code string // as displayed, such as "k7m-4xp-w3d"

	mu   sync.Mutex
	keys []string // fingerprints, oldest first
}

// newEnrolment returns an enrolment with a random code and no keys.
func newEnrolment() (*enrolment, error) {
	groups := make([]string, codeGroups)
	for i := range codeGroups * codeGroupLength {
		n, err := rand.Int(rand.Reader, big.NewInt(int64(len(codeAlphabet))))
		if err != nil {
			return nil, err
		}
		groups[i/codeGroupLength] += string(codeAlphabet[n.Int64()])
	}
	return &enrolment{code: strings.Join(groups, "-")}, nil
}

// matches reports whether a user has typed the code. It ignores case, hyphens and spaces. Its time does not depend
// on the number of correct characters.
func (e *enrolment) matches(typed string) bool {
	separators := strings.NewReplacer("-", "", " ", "")
	got := separators.Replace(strings.ToLower(typed))
	want := separators.Replace(e.code)
	return subtle.ConstantTimeCompare([]byte(got), []byte(want)) == 1
}

func (e *enrolment) isEnrolled(fingerprint string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Contains(e.keys, fingerprint)
}

func (e *enrolment) enrol(fingerprint string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if slices.Contains(e.keys, fingerprint) {
		return
	}
	e.keys = append(e.keys, fingerprint)
	if len(e.keys) > enrolledMax {
		e.keys = slices.Delete(e.keys, 0, 1)
	}
}

// clientAdvice holds the instructions for the users of one SSH client.
type clientAdvice struct {
	// enablePrompt is the banner. A client that has turned off keyboard-interactive displays no other text.
	enablePrompt string
	createKey    string
}

// adviceFor returns the instructions for the client of a connection. PuTTY cannot read the keys of ssh-keygen.
func adviceFor(conn ssh.ConnMetadata) clientAdvice {
	if strings.Contains(string(conn.ClientVersion()), "PuTTY") {
		return clientAdvice{
			enablePrompt: "If PuTTY fails without asking for the code, enable keyboard-interactive.\n",
			createKey: "You need an SSH key to join. Create one with PuTTYgen, and save the private key.\n" +
				"Select it under Connection > SSH > Auth > Credentials, or use plink -i FILE.",
		}
	}
	return clientAdvice{
		enablePrompt: "If ssh fails without asking for the code, add these options:\n" +
			"-o KbdInteractiveAuthentication=yes -o PreferredAuthentications=publickey,keyboard-interactive\n",
		createKey: "You need an SSH key to join. Run ssh-keygen, accept its defaults, and connect again.",
	}
}

// Causes for refusing a login. The client does not see them.
var (
	errWrongCode = errors.New("the join code is wrong")
	errNoKey     = errors.New("the client has no SSH key")
)

// A codeLogin is the authentication of one connection to a server with a join code. The client first proves that it has
// a key. If that key is not enrolled, the client must then type the code.
type codeLogin struct {
	*enrolment
	entry       *connlimit.Entry
	key         ssh.PublicKey // the key whose signature was verified; nil until then
	wasWrong    bool          // the client has typed a wrong code
	toldOfNoKey bool
}

// configure sets the authentication callbacks of the connection.
func (l *codeLogin) configure(cfg *ssh.ServerConfig) {
	cfg.BannerCallback = func(conn ssh.ConnMetadata) string { return adviceFor(conn).enablePrompt }
	// The library also calls PublicKeyCallback for a key without a signature, so that callback decides nothing.
	cfg.PublicKeyCallback = func(ssh.ConnMetadata, ssh.PublicKey) (*ssh.Permissions, error) { return nil, nil }
	cfg.VerifiedPublicKeyCallback = l.acceptVerifiedKey
	cfg.KeyboardInteractiveCallback = l.refuseWithoutKey
}

// acceptVerifiedKey implements [ssh.ServerConfig.VerifiedPublicKeyCallback].
func (l *codeLogin) acceptVerifiedKey(_ ssh.ConnMetadata, key ssh.PublicKey, _ *ssh.Permissions, _ string) (*ssh.Permissions, error) {
	if l.isEnrolled(ssh.FingerprintSHA256(key)) {
		return permissionsOf(key), nil
	}
	l.key = key
	return nil, &ssh.PartialSuccessError{Next: ssh.ServerAuthCallbacks{KeyboardInteractiveCallback: l.askForCode}}
}

// askForCode is the second step of a login with a key that is not enrolled. The client does not show the typed code.
func (l *codeLogin) askForCode(_ ssh.ConnMetadata, ask ssh.KeyboardInteractiveChallenge) (*ssh.Permissions, error) {
	l.entry.SetOwner(rankTyping, l.entry.Host)
	prompt := "Join code from the trainer's screen (input is hidden): "
	if l.wasWrong {
		prompt = "That is not the join code. Try again: "
	}
	answers, err := ask("", "", []string{prompt}, []bool{false})
	if err != nil {
		return nil, err
	}
	// The delay precedes the enrolment. Otherwise a second connection could test the key, and learn the result early.
	if !sleep.For(l.entry.Context(), attemptDelay) {
		return nil, l.entry.Context().Err()
	}
	if !l.matches(answers[0]) {
		l.wasWrong = true
		return nil, errWrongCode
	}
	l.enrol(ssh.FingerprintSHA256(l.key))
	return permissionsOf(l.key), nil
}

// refuseWithoutKey tells a client that has no key how to create one. Clients retry, so it does so only once.
func (l *codeLogin) refuseWithoutKey(conn ssh.ConnMetadata, ask ssh.KeyboardInteractiveChallenge) (*ssh.Permissions, error) {
	if l.toldOfNoKey {
		return nil, errNoKey
	}
	l.toldOfNoKey = true
	_, err := ask("", adviceFor(conn).createKey, nil, nil)
	return nil, errors.Join(errNoKey, err)
}
