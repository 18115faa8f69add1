// Package ensembletest starts real ZooKeeper servers for tests.
package ensembletest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"baton/cmd/batontest"
	"baton/demo/ensemble"
	"baton/node/pkg/sleep"
)

// RequireEnv is the environment variable that controls tests when ZooKeeper is not installed. If it
// is 1, tests that need ZooKeeper fail. Otherwise they are skipped.
const RequireEnv = "BATON_REQUIRE_ZOOKEEPER"

// startTimeout is generous, because the machine may be busy. ZooKeeper usually starts in 1 to 6 s.
const startTimeout = 180 * time.Second

// RequireInstalled skips the test if Java or ZooKeeper is not installed. See [RequireEnv].
func RequireInstalled(t testing.TB) {
	t.Helper()
	err := checkInstallation()
	if err != nil {
		if os.Getenv(RequireEnv) == "1" {
			t.Fatal(err)
		}
		t.Skip(err)
	}
}

// checkInstallation also starts Java once, because an installed Java does not run without /proc.
var checkInstallation = sync.OnceValue(func() error {
	found, err := ensemble.Find()
	if err != nil {
		return err
	}
	out, err := exec.Command(found.Java, "-version").CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s does not run: %w: %s", found.Java, err, out)
	}
	return nil
})

// Standalone is like [Start] for a single server, and returns the client address of that server.
func Standalone(t testing.TB) string {
	t.Helper()
	return Start(t, 1).Addresses()[0]
}

// Start starts an ensemble on loopback and waits until all servers accept clients. The servers stop
// when the test ends. Start calls [RequireInstalled].
func Start(t testing.TB, servers int) *ensemble.Ensemble {
	t.Helper()
	RequireInstalled(t)
	e, err := ensemble.Open(ensemble.Config{Servers: servers, Dir: t.TempDir(), BasePort: FreeBase(t, servers)})
	if err != nil {
		t.Fatalf("open ZooKeeper: %v", err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			for _, s := range e.Servers() {
				t.Logf("%s is in mode %q%s", s.Name, s.Mode(), s.Process.LogTail())
			}
		}
		if err := e.Close(); err != nil {
			t.Errorf("stop ZooKeeper: %v", err)
		}
	})
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	if err := e.Start(); err != nil {
		t.Fatalf("start ZooKeeper: %v", err)
	}
	if err := e.WaitReady(ctx); err != nil {
		t.Fatalf("start ZooKeeper: %v", err)
	}
	return e
}

// AwaitLeader waits until a server reports that it is the leader. A single query can time out on a
// busy machine.
func AwaitLeader(t testing.TB, e *ensemble.Ensemble) *ensemble.Server {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), startTimeout)
	defer cancel()
	for {
		leader, err := e.Leader(ctx)
		if err == nil {
			return leader
		}
		if !sleep.For(ctx, 20*time.Millisecond) {
			t.Fatal(err)
		}
	}
}

// FreeBase reserves the ports for an ensemble and returns the base port. See [ensemble.PortsAt].
func FreeBase(t testing.TB, servers int) int {
	t.Helper()
	return batontest.ReservePorts(t, 10*servers)
}
