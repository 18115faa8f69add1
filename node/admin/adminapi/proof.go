package adminapi

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
)

// The token of the control verbs is proved, by either side to the other, and not
// sent: addresses of nodes come from ZooKeeper, and whoever can write there could
// have it sent anywhere. A client asks GET /v1/challenge?nonce=N and gets a
// Challenge, by whose MAC it knows a node that has the token. Its request then has
// the header
//
//	Authorization: Baton NONCE DIGEST MAC
//
// with the nonce of that answer, the SHA-256 of the request's body, and a MAC over
// both, the method and the URI. One answer is good for one request, to the process
// that gave it. Who relays all of it can read along and choose the answer, but not
// change the request: against that there is TLS.
//
// A plain "Authorization: Bearer TOKEN" is accepted too, for curl and Prometheus,
// which are told the address by somebody who knows it.

// Challenge is the answer of a node that has a token.
type Challenge struct {
	Nonce string `json:"nonce"`
	MAC   string `json:"mac"` // over the client's nonce and this one
}

const (
	// ChallengePath is where a node that has a token answers with a Challenge.
	ChallengePath = "/v1/challenge"
	// ProofScheme begins the header of a request whose sender has the token.
	ProofScheme = "Baton"
	// proofRounds make guessing a token slow for those who have seen a MAC: some
	// 20 ms a guess.
	proofRounds   = 1 << 16
	proofLifetime = 30 * time.Second
	nonceMax      = 100 // bytes
	requestMax    = 64 << 20
)

// ErrNotProven means that the token was proved by nobody at the other end, or that
// a request lacks its proof.
var ErrNotProven = errors.New("not proven")

// proofKey is made of a token when it is needed first.
func proofKey(token string) func() []byte {
	return sync.OnceValue(func() []byte {
		key, err := pbkdf2.Key(sha256.New, token, []byte("baton admin"), proofRounds, sha256.Size)
		if err != nil {
			panic(err) // the arguments are constants
		}
		return key
	})
}

// mac covers the parts with their lengths, so that no two lists of them are the same.
func mac(key []byte, parts ...string) string {
	h := hmac.New(sha256.New, key)
	for _, p := range parts {
		fmt.Fprintf(h, "%d:%s", len(p), p)
	}
	return hex.EncodeToString(h.Sum(nil))
}

func digest(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:])
}

// Verifier is a node's side.
type Verifier struct {
	key     func() []byte
	process string // begins every nonce
	now     func() time.Time

	mu struct {
		sync.Mutex
		used map[string]time.Time // nonces of proven requests, until they are too old to count
	}
}

// NewVerifier returns the verifier for a token that is not empty.
func NewVerifier(token string) *Verifier {
	v := &Verifier{key: proofKey(token), process: rand.Text(), now: time.Now}
	v.mu.used = map[string]time.Time{}
	return v
}

// Challenge answers the nonce of a client.
func (v *Verifier) Challenge(nonce string) (Challenge, error) {
	if nonce == "" || len(nonce) > nonceMax {
		return Challenge{}, fmt.Errorf("nonce has %d bytes: it has 1 to %d", len(nonce), nonceMax)
	}
	own := v.process + "." + strconv.FormatInt(v.now().UnixMilli(), 10) + "." + rand.Text()
	return Challenge{Nonce: own, MAC: mac(v.key(), "node", nonce, own)}, nil
}

// Check returns nil if a request was sent by a client that has the token, and for
// the first time. It reads the body, and puts it back.
func (v *Verifier) Check(r *http.Request) error {
	rest, ok := strings.CutPrefix(r.Header.Get("Authorization"), ProofScheme+" ")
	part := strings.Split(rest, " ")
	if !ok || len(part) != 3 {
		return fmt.Errorf("%w: the request has no proof", ErrNotProven)
	}
	nonce, want := part[0], part[1]
	if !hmac.Equal([]byte(part[2]), []byte(mac(v.key(), "client", nonce, r.Method, r.URL.RequestURI(), want))) {
		return fmt.Errorf("%w: the token is another one", ErrNotProven)
	}
	if !v.first(nonce) {
		return fmt.Errorf("%w: the proof is old, or of another process", ErrNotProven)
	}
	body, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, requestMax))
	if err != nil {
		return fmt.Errorf("read the request: %w", err)
	}
	if digest(body) != want {
		return fmt.Errorf("%w: the body is another one", ErrNotProven)
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	return nil
}

// first uses up a nonce of this process.
func (v *Verifier) first(nonce string) bool {
	part := strings.Split(nonce, ".")
	if len(part) != 3 || part[0] != v.process {
		return false
	}
	ms, err := strconv.ParseInt(part[1], 10, 64)
	now := v.now()
	if age := now.Sub(time.UnixMilli(ms)); err != nil || age < 0 || age > proofLifetime {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for n, at := range v.mu.used {
		if now.Sub(at) > proofLifetime {
			delete(v.mu.used, n)
		}
	}
	if _, again := v.mu.used[nonce]; again {
		return false
	}
	v.mu.used[nonce] = now
	return true
}

// prover proves the token with each request, and has the node prove it before.
type prover struct {
	key  func() []byte
	base http.RoundTripper
}

// WithToken returns a client whose requests go only to nodes that have the token.
// base may be nil.
func WithToken(base *http.Client, token string) *http.Client {
	c := http.Client{}
	if base != nil {
		c = *base
	}
	if token == "" {
		return &c
	}
	if c.Transport == nil {
		c.Transport = http.DefaultTransport
	}
	c.Transport = &prover{proofKey(token), c.Transport}
	return &c
}

// RoundTrip implements http.RoundTripper.
func (p *prover) RoundTrip(r *http.Request) (*http.Response, error) {
	nonce, err := p.ask(r.Context(), r.URL)
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	var body []byte
	if r.Body != nil {
		body, err = io.ReadAll(r.Body)
		r.Body.Close()
		if err != nil {
			return nil, err
		}
	}
	r = r.Clone(r.Context())
	r.Body, r.ContentLength = http.NoBody, int64(len(body))
	if len(body) > 0 { // net/http sends any other empty reader as a body of unknown length
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	sum := digest(body)
	r.Header.Set("Authorization", strings.Join([]string{ProofScheme, nonce, sum,
		mac(p.key(), "client", nonce, r.Method, r.URL.RequestURI(), sum)}, " "))
	return p.base.RoundTrip(r)
}

// ask has a node prove the token, and returns the nonce for one request.
func (p *prover) ask(ctx context.Context, to *url.URL) (string, error) {
	own := rand.Text()
	u := url.URL{Scheme: to.Scheme, Host: to.Host, Path: ChallengePath, RawQuery: "nonce=" + own}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return "", err
	}
	resp, err := p.base.RoundTrip(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, 4096))
	if err != nil {
		return "", err
	}
	if string(bytes.TrimSpace(b)) == SpeaksTLS {
		return "", fmt.Errorf("%w: %s", ErrDenied, SpeaksTLS)
	}
	var c Challenge
	if json.Unmarshal(b, &c) == nil && hmac.Equal([]byte(c.MAC), []byte(mac(p.key(), "node", own, c.Nonce))) {
		return c.Nonce, nil
	}
	return "", &UnprovenError{Address: to.Host}
}

// UnprovenError is an ErrNotProven of a node: nothing was sent to it.
type UnprovenError struct{ Address string }

func (e *UnprovenError) Error() string {
	return fmt.Sprintf("%s could not prove that it is a node of this cluster, and got nothing: it does not have the token in --token-file, "+
		"which is that of the nodes' --admin-token-file", e.Address)
}

// Is implements errors.Is.
func (e *UnprovenError) Is(target error) bool { return target == ErrNotProven }
