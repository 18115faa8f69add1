// Package certstest creates certificates for tests.
package certstest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"baton/node/auth/certs"
)

// Authority returns a new CA that is valid from now.
func Authority(t testing.TB, cluster string, now time.Time) *certs.Authority {
	t.Helper()
	a, err := certs.NewAuthority(cluster, now)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// TempDir issues a certificate and returns a temporary directory that contains tls.crt, tls.key and
// ca.crt.
func TempDir(t testing.TB, a *certs.Authority, kind certs.Kind, id string, now time.Time, life time.Duration) string {
	t.Helper()
	dir := t.TempDir()
	ca, _, err := a.PEM()
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := a.Issue(kind, id, []string{"127.0.0.1", "localhost"}, now, life)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string][]byte{"ca.crt": ca, "tls.crt": cert, "tls.key": key} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// Keys issues a valid certificate and loads it.
func Keys(t testing.TB, a *certs.Authority, kind certs.Kind, id string) *certs.Keys {
	t.Helper()
	node := ""
	if kind == certs.Node {
		node = id
	}
	k, err := certs.Open(certs.FilesIn(TempDir(t, a, kind, id, time.Now(), certs.Lifetime)), node, nil)
	if err != nil {
		t.Fatal(err)
	}
	return k
}
