package adminapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/adminapi"
)

type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// A passcode leaves this machine only for those who showed a certificate.
func TestPasscodeIsForNodesAlone(t *testing.T) {
	for _, c := range []struct {
		address         string
		certified, sent bool
	}{
		{"127.0.0.1:1", false, true}, {"[::1]:1", false, true}, {"localhost:1", false, true},
		{"10.0.0.1:1", false, false}, {"node.example:1", false, false}, {"localhost.example:1", false, false},
		{"10.0.0.1:1", true, true}, {"node.example:1", true, true},
	} {
		sent := false
		base := &http.Client{Transport: transport(func(r *http.Request) (*http.Response, error) {
			login, passcode, ok := r.BasicAuth()
			require.True(t, ok && login == "ann" && passcode == "secret")
			sent = true
			return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
		})}
		err := (&adminapi.Client{Address: c.address, HTTP: adminapi.WithLogin(base, c.certified, "ann", "secret")}).Shutdown(t.Context())
		require.Equal(t, c.sent, sent, "%+v", c)
		if c.sent {
			require.NoError(t, err)
		} else {
			require.ErrorIs(t, err, adminapi.ErrNotProven)
		}
	}
}
