package auth

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	// OwnPasscodeMin is the fewest characters of a passcode that a person chooses.
	OwnPasscodeMin = 12
	// roundsNew is how many rounds of PBKDF2 a new passcode gets, and the others
	// are what a file may ask for.
	roundsNew = 600_000
	roundsMin = 100_000
	roundsMax = 10_000_000

	saltBytes = 16
)

// secret is what is kept of a passcode. The zero secret fits none.
type secret struct {
	rounds     int // of PBKDF2; 0: a made passcode, hashed once
	salt, hash string
}

// NewPasscode makes a passcode, and what stands in the file for it.
func NewPasscode() (passcode, kept string) {
	passcode = rand.Text()
	s := secret{salt: newSalt()}
	s.hash = s.of(passcode)
	return passcode, s.String()
}

// KeepOwn returns what stands in the file for a passcode that a person chose. The
// error says why it cannot be one.
func KeepOwn(passcode string) (kept string, err error) {
	if n := utf8.RuneCountInString(passcode); n < OwnPasscodeMin {
		return "", fmt.Errorf("the passcode has %d characters: it needs at least %d", n, OwnPasscodeMin)
	}
	s := secret{rounds: roundsNew, salt: newSalt()}
	s.hash = s.of(passcode)
	return s.String(), nil
}

func newSalt() string {
	b := make([]byte, saltBytes)
	rand.Read(b)
	return string(b)
}

func (s secret) String() string {
	text := base64.RawURLEncoding.EncodeToString([]byte(s.salt)) + ":" + base64.RawURLEncoding.EncodeToString([]byte(s.hash))
	if s.rounds == 0 {
		return "s1:" + text
	}
	return "p1:" + strconv.Itoa(s.rounds) + ":" + text
}

// errPlain does not repeat what may be a passcode.
var errPlain = errors.New("a passcode does not stand here in clear, but as baton user add and baton user passcode write it")

func parseSecret(text string) (s secret, err error) {
	kind, rest, _ := strings.Cut(text, ":")
	switch kind {
	case "s1":
	case "p1":
		var rounds string
		rounds, rest, _ = strings.Cut(rest, ":")
		if s.rounds, err = strconv.Atoi(rounds); err != nil || s.rounds < roundsMin || s.rounds > roundsMax {
			return secret{}, fmt.Errorf("a passcode of the kind p1 has %d to %d rounds", roundsMin, roundsMax)
		}
	default:
		return secret{}, errPlain
	}
	salt, hash, _ := strings.Cut(rest, ":")
	a, errA := base64.RawURLEncoding.DecodeString(salt)
	b, errB := base64.RawURLEncoding.DecodeString(hash)
	if errA != nil || errB != nil || len(a) < saltBytes || len(b) != sha256.Size {
		return secret{}, errPlain
	}
	s.salt, s.hash = string(a), string(b)
	return s, nil
}

// of is the hash of a passcode, whether it is the right one or not.
func (s secret) of(passcode string) string {
	if s.rounds == 0 {
		sum := sha256.Sum256([]byte(s.salt + passcode))
		return string(sum[:])
	}
	return stretch(passcode, s.salt, s.rounds)
}

func (s secret) fits(passcode string) bool {
	return subtle.ConstantTimeCompare([]byte(s.of(passcode)), []byte(s.hash)) == 1 && passcode != ""
}

// stretch takes its time: about 0.1 s for roundsNew.
func stretch(passcode, salt string, rounds int) string {
	b, err := pbkdf2.Key(sha256.New, passcode, []byte(salt), rounds, sha256.Size)
	if err != nil {
		panic(err) // only for lengths that FIPS 140 forbids, and these are constant
	}
	return string(b)
}
