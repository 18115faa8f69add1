// Package certstest makes certificates for tests.
package certstest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"baton/node/auth/certs"
)

// Authority returns one that begins at a time.
func Authority(t testing.TB, cluster string, now time.Time) *certs.Authority {
	t.Helper()
	a, err := certs.NewAuthority(cluster, now)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// Folder writes the files of a node or a user, as baton init does, and returns where.
func Folder(t testing.TB, a *certs.Authority, kind certs.Kind, id string, now time.Time, life time.Duration) string {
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

// Keys are those of a new folder, by the machine's clock.
func Keys(t testing.TB, a *certs.Authority, kind certs.Kind, id string) *certs.Keys {
	t.Helper()
	node := ""
	if kind == certs.Node {
		node = id
	}
	k, err := certs.Open(certs.In(Folder(t, a, kind, id, time.Now(), certs.Life)), node, nil)
	if err != nil {
		t.Fatal(err)
	}
	return k
}
