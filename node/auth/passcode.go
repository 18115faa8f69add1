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
	// MinPasswordLength is the minimum number of characters in a user-chosen passcode.
	MinPasswordLength = 12
	// roundsNew is the PBKDF2 iteration count for new hashes. A users file may contain counts from
	// roundsMin to roundsMax.
	roundsNew = 600_000
	roundsMin = 100_000
	roundsMax = 10_000_000

	saltBytes = 16
)

// passcodeHash is the salted hash of a passcode. The zero value matches no passcode.
type passcodeHash struct {
	rounds     int // PBKDF2 iterations; 0 means a single SHA-256
	salt, hash string
}

// NewPasscode generates a random passcode. It also returns the hash to store in the users file.
func NewPasscode() (passcode, hash string) {
	passcode = rand.Text()
	h := passcodeHash{salt: newSalt()}
	h.hash = h.computeHash(passcode)
	return passcode, h.String()
}

// HashPassword returns the PBKDF2 hash of a user-chosen passcode, formatted for the users file. It
// fails if the passcode is shorter than [MinPasswordLength].
func HashPassword(passcode string) (hash string, err error) {
	if n := utf8.RuneCountInString(passcode); n < MinPasswordLength {
		return "", fmt.Errorf("the password is too short (%d characters, minimum %d)", n, MinPasswordLength)
	}
	return HashImportedPassword(passcode), nil
}

// HashImportedPassword is like [HashPassword], but accepts a password of any length, because
// existing clients already use it. The hash of an empty password matches no login.
func HashImportedPassword(passcode string) (hash string) {
	h := passcodeHash{rounds: roundsNew, salt: newSalt()}
	h.hash = h.computeHash(passcode)
	return h.String()
}

func newSalt() string {
	b := make([]byte, saltBytes)
	rand.Read(b)
	return string(b)
}

// String returns the hash in the format of the users file; see parsePasscodeHash.
func (h passcodeHash) String() string {
	salt := base64.RawURLEncoding.EncodeToString([]byte(h.salt))
	hash := base64.RawURLEncoding.EncodeToString([]byte(h.hash))
	text := salt + ":" + hash
	if h.rounds == 0 {
		return "s1:" + text
	}
	return "p1:" + strconv.Itoa(h.rounds) + ":" + text
}

// errNotHashed omits the rejected value, which may be a plaintext passcode.
var errNotHashed = errors.New(
	"the passcode must be a password hash, not plain text; set it with \"baton user add\" or \"baton user passwd\"")

// parsePasscodeHash parses "s1:SALT:HASH" or "p1:ROUNDS:SALT:HASH". SALT and HASH are in unpadded
// base64url.
func parsePasscodeHash(text string) (h passcodeHash, err error) {
	kind, rest, _ := strings.Cut(text, ":")
	if kind != "s1" && kind != "p1" {
		return passcodeHash{}, errNotHashed
	}
	if kind == "p1" {
		var rounds string
		rounds, rest, _ = strings.Cut(rest, ":")
		h.rounds, err = strconv.Atoi(rounds)
		if err != nil || h.rounds < roundsMin || h.rounds > roundsMax {
			return passcodeHash{}, fmt.Errorf("a p1 password hash must have %d to %d rounds", roundsMin, roundsMax)
		}
	}

	encodedSalt, encodedHash, _ := strings.Cut(rest, ":")
	salt, err := base64.RawURLEncoding.DecodeString(encodedSalt)
	if err != nil || len(salt) < saltBytes {
		return passcodeHash{}, errNotHashed
	}
	hash, err := base64.RawURLEncoding.DecodeString(encodedHash)
	if err != nil || len(hash) != sha256.Size {
		return passcodeHash{}, errNotHashed
	}
	h.salt = string(salt)
	h.hash = string(hash)
	return h, nil
}

// computeHash hashes a passcode with the salt and iteration count of h.
func (h passcodeHash) computeHash(passcode string) string {
	if h.rounds == 0 {
		sum := sha256.Sum256([]byte(h.salt + passcode))
		return string(sum[:])
	}
	return deriveKey(passcode, h.salt, h.rounds)
}

// verify reports whether a passcode matches the hash. It compares in constant time. An empty passcode
// never matches.
func (h passcodeHash) verify(passcode string) bool {
	hash := h.computeHash(passcode)
	equal := subtle.ConstantTimeCompare([]byte(hash), []byte(h.hash)) == 1
	return equal && passcode != ""
}

// deriveKey runs PBKDF2-SHA-256. It takes about 0.1 s with roundsNew iterations. Tests replace it.
var deriveKey = func(passcode, salt string, rounds int) string {
	b, err := pbkdf2.Key(sha256.New, passcode, []byte(salt), rounds, sha256.Size)
	if err != nil {
		panic(err) // unreachable: the key and salt lengths satisfy FIPS 140
	}
	return string(b)
}
