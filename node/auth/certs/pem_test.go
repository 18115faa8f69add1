package certs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
)

// TestUnusableFiles creates each kind of unusable file with the usual tools. It checks the reason in
// the error, runs the suggested commands, and checks that the files then load.
func TestUnusableFiles(t *testing.T) {
	r := newParty(t, "root")
	i := newParty(t, "issuing")
	n := newParty(t, "n1")
	root := r.sign(t, r, 3000)
	inter := r.sign(t, i, 1000)
	leaf := i.sign(t, n, 365, asNode)
	const (
		pkcs12 = "openssl pkcs12 -export -in tls.crt -inkey tls.key -passout pass:secret -out p12"
		pkcs7  = "openssl crl2pkcs7 -nocrl -certfile tls.crt -out p7"
	)
	suggestion := regexp.MustCompile(`(?:convert it with|create it with|; run): (.*)$`)
	// The tools would prompt for these passwords on the terminal.
	passwords := strings.NewReplacer(
		"openssl pkey ", "openssl pkey -passin pass:secret ",
		"openssl pkcs8 ", "openssl pkcs8 -passin pass:secret ",
		"openssl pkcs12 -no", "openssl pkcs12 -passin pass:secret -no",
		"-importkeystore", "-importkeystore -srcstorepass secret -deststorepass secret")
	for _, c := range []struct {
		name, damage, reason string
		convertible          bool
	}{
		{
			"encrypted PKCS#8 key",
			"openssl pkey -in tls.key -aes256 -passout pass:secret -out k && mv k tls.key",
			"encrypted private key",
			true,
		},
		{
			"encrypted traditional key",
			"openssl ec -in tls.key -aes256 -passout pass:secret -out k && mv k tls.key",
			"encrypted private key",
			true,
		},
		{
			"encrypted DER key",
			"openssl pkcs8 -topk8 -in tls.key -outform DER -passout pass:secret -out k && mv k tls.key",
			"encrypted private key in DER",
			true,
		},
		{"DER key", "openssl pkey -in tls.key -outform DER -out k && mv k tls.key", "private key in DER", true},
		{"DER CA", "openssl x509 -in ca.crt -outform DER -out c && mv c ca.crt", "certificate in DER", true},
		{"PKCS#12", pkcs12 + " && cp p12 tls.crt && cp p12 tls.key", "PKCS#12", true},
		{"PKCS#12 without a key file", pkcs12 + " && mv p12 tls.p12 && rm tls.key", "PKCS#12", true},
		{"legacy PKCS#12", pkcs12 + " -legacy && cp p12 tls.crt", "PKCS#12", true},
		{
			"JKS",
			pkcs12 + " && rm tls.key && keytool -importkeystore -srckeystore p12 -srcstorepass secret" +
				" -destkeystore tls.key -deststoretype JKS -deststorepass secret",
			"Java keystore",
			true,
		},
		{"PKCS#7", pkcs7 + " && mv p7 tls.crt", "PKCS#7", true},
		{"PKCS#7 labeled as a certificate", pkcs7 + " && sed s/PKCS7/CERTIFICATE/ p7 > tls.crt", "PKCS#7", true},
		{"DER PKCS#7", pkcs7 + " -outform DER && mv p7 tls.crt", "PKCS#7", true},
		{"trusted certificate", "openssl x509 -in ca.crt -addtrust serverAuth -out c && mv c ca.crt", "TRUSTED CERTIFICATE", true},
		{"OpenSSH key", "ssh-keygen -p -N '' -f tls.key", "OpenSSH private key", true},
		{"base64", "base64 < tls.crt > c && mv c tls.crt", "base64", true},
		{"indented", "sed 's/^/  /' tls.crt > c && mv c tls.crt", "indented", true},
		{"missing line break", `printf %s%s "$(cat leaf)" "$(cat inter)" > tls.crt`, "missing a line break", true},
		{"wrong order", "cat inter leaf > tls.crt", "wrong order", true},
		{"swapped", "mv tls.crt c && mv tls.key tls.crt && mv c tls.key", "swapped", true},
		{"CSR", "openssl req -new -key tls.key -subj /CN=n1 -out tls.crt", "certificate signing request", false},
		{"public key", "openssl pkey -in tls.key -pubout -out k && mv k tls.key", `"PUBLIC KEY", but no private key`, false},
		{"certificate as key", "cp tls.crt tls.key", `"CERTIFICATE", but no private key`, false},
		{"unsupported curve", "openssl ecparam -genkey -name secp256k1 -out tls.key", "unsupported type", false},
		{"empty key", ": > tls.key", "tls.key is empty", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if strings.Contains(c.damage, "keytool") {
				batontest.Long(t, "starts Java processes")
			}
			t.Parallel()
			for _, tool := range []string{"openssl", "keytool", "ssh-keygen"} {
				if strings.Contains(c.damage, tool) {
					certstest.SkipWithout(t, tool)
				}
			}
			if c.convertible {
				certstest.SkipWithout(t, "openssl") // most suggested commands use it
			}
			dir := filepath.Join(t.TempDir(), "with space")
			require.NoError(t, os.Mkdir(dir, 0o700))
			for name, text := range map[string]string{
				"tls.crt": leaf + inter,
				"tls.key": n.keyPEM(t),
				"ca.crt":  root,
				"leaf":    leaf,
				"inter":   inter,
			} {
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
			}
			run := func(line string) {
				sh := exec.Command("sh", "-c", line)
				sh.Dir = dir
				out, err := sh.CombinedOutput()
				require.NoError(t, err, "%s\n%s", line, out)
			}
			run(c.damage)
			_, err := certs.Open(certs.FilesIn(dir), "n1", at(0))
			require.ErrorContains(t, err, dir)
			require.Contains(t, strings.ReplaceAll(err.Error(), dir, ""), c.reason)
			for step := 0; c.convertible && err != nil; step++ {
				command := suggestion.FindStringSubmatch(err.Error())
				require.True(t, command != nil && step < 2, "%v", err)
				run(passwords.Replace(command[1]))
				_, err = certs.Open(certs.FilesIn(dir), "n1", at(0))
			}
		})
	}
}
