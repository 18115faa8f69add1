package adminapi_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/adminapi"
)

const token = "open sesame"

// node answers as one that has a token, and with the body of a request that is proven.
func node(t *testing.T, token string, seen func(*http.Request)) *httptest.Server {
	v := adminapi.NewVerifier(token)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seen(r)
		if r.URL.Path == adminapi.ChallengePath {
			c, err := v.Challenge(r.URL.Query().Get("nonce"))
			require.NoError(t, err)
			_, _ = io.WriteString(w, `{"nonce":"`+c.Nonce+`","mac":"`+c.MAC+`"}`)
			return
		}
		if err := v.Check(r); err != nil {
			http.Error(w, err.Error(), http.StatusUnauthorized)
			return
		}
		_, _ = io.Copy(w, r.Body)
	}))
	t.Cleanup(s.Close)
	return s
}

func TestTokenIsProvedAndNotSent(t *testing.T) {
	var last *http.Request
	s := node(t, token, func(r *http.Request) {
		last = r.Clone(r.Context())
		b, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		r.Body = io.NopCloser(bytes.NewReader(b))
		require.NotContains(t, r.URL.String()+r.Header.Get("Authorization")+string(b), token)
	})
	c := adminapi.WithToken(s.Client(), token)
	post := func() string {
		resp, err := c.Post(s.URL+"/v1/queues/a%2Fb/messages?x=1", "text/plain", strings.NewReader("hello"))
		require.NoError(t, err)
		defer resp.Body.Close()
		b, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return string(b)
	}
	require.Equal(t, "hello", post())

	// Whoever has seen a request cannot use it again, nor make another one of it.
	other := node(t, token, func(*http.Request) {})
	again := func(method, url, body string) string {
		req, err := http.NewRequest(method, url, strings.NewReader(body))
		require.NoError(t, err)
		req.Header.Set("Authorization", last.Header.Get("Authorization"))
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		require.Equal(t, http.StatusUnauthorized, resp.StatusCode)
		b, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return string(b)
	}
	const path = "/v1/queues/a%2Fb/messages?x=1"
	require.Contains(t, again(http.MethodPost, s.URL+path, "hello"), "the proof is old")
	require.Contains(t, again(http.MethodPost, other.URL+path, "hello"), "of another process")
	require.Contains(t, again(http.MethodPost, s.URL+"/v1/shutdown", "hello"), "another one")
	require.Contains(t, again(http.MethodDelete, s.URL+path, "hello"), "another one")

	c.Transport = adminapi.WithToken(&http.Client{Transport: anotherBody{}}, token).Transport
	require.Contains(t, post(), "the body is another one")
}

// anotherBody is somebody on the way.
type anotherBody struct{}

func (anotherBody) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPost {
		r.Body = io.NopCloser(strings.NewReader("HELLO"))
	}
	return http.DefaultTransport.RoundTrip(r)
}

// TestNothingForWhoDoesNotHaveTheToken: an address may be that of anybody.
func TestNothingForWhoDoesNotHaveTheToken(t *testing.T) {
	var asked []string
	note := func(r *http.Request) { asked = append(asked, r.URL.Path+r.Header.Get("Authorization")) }
	says := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		note(r)
		_, _ = io.WriteString(w, `{"node":"n9","role":"leader","epoch":1000000,"nonce":"x","mac":""}`)
	}))
	defer says.Close()
	for name, s := range map[string]*httptest.Server{"somebody who says yes to all": says, "a node with another token": node(t, "guess", note)} {
		asked = nil
		address := strings.TrimPrefix(s.URL, "http://")
		err := (&adminapi.Client{Address: address, HTTP: adminapi.WithToken(nil, token)}).Transfer(t.Context(), "n2")
		require.ErrorIs(t, err, adminapi.ErrNotProven, name)
		require.ErrorContains(t, err, address+" could not prove that it is a node of this cluster", name)
		require.Equal(t, []string{adminapi.ChallengePath}, asked, name)
	}
}

func TestDifferences(t *testing.T) {
	require.Empty(t, adminapi.Differences("a=1 b=2", "b=2 a=1 c=3"))
	require.Equal(t, []string{"b", "sync settings"}, adminapi.Differences("a=1 b=2 sync-settings=x", "a=1 b=3 sync-settings=y"))
	require.Empty(t, adminapi.Differences("", "a=1"), "an older version tells nothing")
}

func TestTokenAtAPortWithTLS(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, adminapi.SpeaksTLS, http.StatusBadRequest)
	}))
	defer s.Close()
	c := adminapi.Client{Address: s.Listener.Addr().String(), HTTP: adminapi.WithToken(s.Client(), token)}
	_, err := c.Status(t.Context())
	require.ErrorIs(t, err, adminapi.ErrDenied)
	require.ErrorContains(t, err, adminapi.SpeaksTLS)
	require.ErrorContains(t, err, c.Address)
}
