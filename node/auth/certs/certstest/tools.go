package certstest

import (
	"os/exec"
	"strings"
	"testing"
)

// SkipWithout skips the test unless a program such as openssl or keytool is usable. On macOS, openssl
// is LibreSSL, which lacks options of OpenSSL 3, and keytool exists even if Java is not installed.
func SkipWithout(t testing.TB, program string) {
	t.Helper()
	_, err := exec.LookPath(program)
	if err != nil {
		t.Skip(program, "is not installed")
	}
	switch program {
	case "openssl":
		version, _ := exec.Command(program, "version").Output() // a failure leaves the version empty
		if !strings.HasPrefix(string(version), "OpenSSL ") || strings.HasPrefix(string(version), "OpenSSL 1.") {
			t.Skipf("the test needs OpenSSL 3 or later, but found %q", version)
		}
	case "keytool":
		out, err := exec.Command(program, "-help").CombinedOutput()
		if err != nil {
			t.Skipf("keytool does not run: %v: %s", err, out)
		}
	}
}
