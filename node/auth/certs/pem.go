package certs

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"baton/node/pkg/escape"
	"baton/node/pkg/textfile"
)

const (
	pemCertificate = "CERTIFICATE"
	pemPrivateKey  = "PRIVATE KEY"
	pemBegin       = "-----BEGIN "
	utf8BOM        = "\xef\xbb\xbf"
)

// file is a file that should contain certificates or a private key in PEM format (RFC 7468). Its
// errors name the file, state what it contains instead, and end with a command that converts it.
type file struct{ path, text string }

// readFile reads a file. An empty path yields the zero file.
func readFile(path string) (file, error) { return readFileWith(textfile.Read, path) }

// readFileWith is like readFile, but gets the content from `read`.
func readFileWith(read func(string) ([]byte, error), path string) (file, error) {
	if path == "" {
		return file{}, nil
	}
	b, err := read(path)
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf(
			"%w; user ID %d must be able to read the file and enter its directory; as root, run: chown %[2]d %[3]s && chmod u+r %[3]s",
			err, os.Geteuid(), escape.ShellQuote(path))
	}
	return file{path: path, text: string(b)}, err
}

var keystoreExtensions = []string{".p12", ".pfx", ".jks"}

// findKeystore returns the keystore whose path differs from path only in its extension, or the zero
// file.
func findKeystore(path string) file {
	stem := strings.TrimSuffix(path, filepath.Ext(path))
	for _, ext := range keystoreExtensions {
		f, err := readFile(stem + ext)
		if err == nil {
			return f
		}
	}
	return file{}
}

// blocks returns the well-formed PEM blocks. Like OpenSSL, it ignores UTF-8 byte order marks.
func (f file) blocks() (list []*pem.Block) {
	text := strings.ReplaceAll(f.text, utf8BOM, "")
	block, rest := pem.Decode([]byte(text))
	for block != nil {
		list = append(list, block)
		block, rest = pem.Decode(rest)
	}
	return list
}

// findBlock returns the first PEM block whose type ends with suffix, or nil.
func (f file) findBlock(suffix string) *pem.Block {
	for _, block := range f.blocks() {
		if strings.HasSuffix(block.Type, suffix) {
			return block
		}
	}
	return nil
}

// ReadCertificates returns the certificates in a PEM file, in order. It fails if there are none.
func ReadCertificates(path string) ([]*x509.Certificate, error) {
	f, err := readFile(path)
	if err != nil {
		return nil, err
	}
	return f.parseCertificates()
}

// ReadCAs is like [ReadCertificates] for a file of trusted CAs. It omits the certificates that it cannot parse.
func ReadCAs(path string) ([]*x509.Certificate, error) {
	f, err := readFile(path)
	if err != nil {
		return nil, err
	}
	return f.parseCAs()
}

// parseCAs is like parseCertificates, but omits the certificates that it cannot parse, unless none remains. Public
// bundles have old roots that Go rejects, for example because of a negative serial number.
func (f file) parseCAs() (list []*x509.Certificate, err error) {
	for _, block := range f.blocks() {
		c, err := x509.ParseCertificate(block.Bytes)
		if err == nil && block.Type == pemCertificate {
			list = append(list, c)
		}
	}
	if len(list) == 0 {
		return f.parseCertificates() // explains what the file contains
	}
	return list, nil
}

// parseCertificates returns at least one certificate, or an error.
func (f file) parseCertificates() (list []*x509.Certificate, err error) {
	for _, block := range f.blocks() {
		if block.Type != pemCertificate {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			head := block.Bytes[:min(len(block.Bytes), headSize)]
			if bytes.Contains(head, []byte(oidPKCS7)) { // Microsoft CAs use this label for PKCS#7
				return nil, f.formatError("a PKCS#7 bundle", ".pem", "openssl pkcs7 -print_certs -in IN -out OUT")
			}
			return nil, fmt.Errorf("%s: cannot parse certificate %d: %w; request a new certificate from its issuer",
				f.path, len(list)+1, err)
		}
		list = append(list, c)
	}
	switch {
	case len(list) > 0:
		return list, nil
	case f.findBlock("CERTIFICATE REQUEST") != nil:
		return nil, fmt.Errorf(
			"%s is a certificate signing request (CSR), not a certificate; send it to your CA, and use the certificate that the CA returns",
			f.path)
	case f.findBlock("PKCS7") != nil:
		return nil, f.formatError("a PKCS#7 bundle", ".pem", "openssl pkcs7 -print_certs -in IN -out OUT")
	case f.findBlock("TRUSTED CERTIFICATE") != nil:
		const command = "openssl crl2pkcs7 -nocrl -certfile IN | openssl pkcs7 -print_certs -out OUT"
		return nil, f.formatError("in OpenSSL's TRUSTED CERTIFICATE format", ".pem", command)
	}
	return nil, f.explainContents(expectCertificate)
}

// parseKey returns the first private key, which may be in PKCS#8, PKCS#1 or SEC 1 format.
func (f file) parseKey() (crypto.Signer, error) {
	block := f.findBlock(pemPrivateKey)
	switch {
	case block == nil:
		return nil, f.explainContents(expectKey)
	case block.Type == "ENCRYPTED "+pemPrivateKey, strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED"):
		const command = "openssl pkey -in IN -out OUT"
		return nil, f.formatError("an encrypted private key, and Baton cannot ask for its passphrase", ".key", command)
	case block.Type == "OPENSSH "+pemPrivateKey && bytes.Contains(block.Bytes, []byte("ssh-ed25519")):
		return nil, fmt.Errorf("%s is an OpenSSH private key, not a TLS key; use the key with which the certificate was requested", f.path)
	case block.Type == "OPENSSH "+pemPrivateKey:
		return nil, f.formatError("an OpenSSH private key", ".key", "install -m 600 IN OUT && ssh-keygen -p -N '' -m PKCS8 -f OUT")
	}
	key, err := parseDERKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf(
			"%s: the private key is damaged or has an unsupported type (%w); use an RSA, Ed25519 or ECDSA (P-256, P-384, P-521) key",
			f.path, err)
	}
	return key, nil
}

// parseDERKey parses a private key in PKCS#1, SEC 1 or PKCS#8 format. If all formats fail, the error is
// that of PKCS#8.
func parseDERKey(der []byte) (crypto.Signer, error) {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, errors.New("it cannot sign")
	}
	return signer, nil
}

func matchesKey(c *x509.Certificate, key crypto.Signer) bool {
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(c.PublicKey)
}

// DER encodings of the object identifiers, or their prefixes, that identify binary formats.
const (
	oidPKCS5     = "\x2a\x86\x48\x86\xf7\x0d\x01\x05"     // password-based encryption, RFC 8018
	oidPKCS7     = "\x2a\x86\x48\x86\xf7\x0d\x01\x07"     // content types, RFC 2315
	oidPKCS12PBE = "\x2a\x86\x48\x86\xf7\x0d\x01\x0c\x01" // legacy encryption, RFC 7292
	oidPKCS12RC2 = oidPKCS12PBE + "\x06"                  // OpenSSL 3 needs -legacy for this cipher
)

// Bytes that identify a file format. They occur within the first headSize bytes.
const (
	headSize      = 32
	derSequence   = "\x30"
	pkcs12Version = "\x02\x01\x03\x30" // the integer 3, followed by a sequence
	jksMagic      = "\xfe\xed\xfe\xed"
	jceksMagic    = "\xce\xce\xce\xce"
)

// expectedBlock is the kind of PEM block that a file should contain.
type expectedBlock uint8

const (
	expectCertificate expectedBlock = iota
	expectKey
)

// explainContents returns the error for a file that lacks the expected PEM block. If the file may hold that item
// in another format, the error has the command that converts it. Otherwise the error says what the file contains.
func (f file) explainContents(expected expectedBlock) error {
	wantKey := expected == expectKey
	want := "certificate"
	ext := ".pem"
	if wantKey {
		want = "private key"
		ext = ".key"
	}
	if strings.TrimSpace(f.text) == "" {
		return fmt.Errorf("%s is empty; copy the %s again", f.path, want)
	}
	if format, command := f.detectContainer(wantKey); format != "" {
		return f.formatError(format, ext, command)
	}

	wrongContents := func(found string) error {
		return fmt.Errorf("%s contains %s, but no %s; replace it with the %[3]s file", f.path, found, want)
	}
	if der := f.detectDER(); der != nil {
		if der.isKey != wantKey {
			return wrongContents(der.description)
		}
		return f.formatError(der.description+" in DER format", ext, der.command)
	}
	if f.isSigningRequest() {
		return wrongContents("a certificate signing request (CSR)")
	}
	if f.isSSHPublicKey() {
		return wrongContents("an OpenSSH public key")
	}
	if err := f.checkSyntax(); err != nil {
		return err
	}
	if blocks := f.blocks(); len(blocks) > 0 {
		return wrongContents(fmt.Sprintf("a PEM block of type %q", blocks[0].Type))
	}
	return fmt.Errorf("%s: no PEM %s found; the file must contain a line that starts with %s",
		f.path, want, strings.TrimSpace(pemBegin))
}

// head returns the first bytes of the file, which identify its format.
func (f file) head() string { return f.text[:min(len(f.text), headSize)] }

// detectContainer recognizes the keystores and text encodings that can hold both certificates and keys.
// It returns a description of the format and a conversion command for formatError, or two empty strings.
// From a keystore, the command extracts the private key if wantKey is true, and otherwise the certificates.
func (f file) detectContainer(wantKey bool) (format, command string) {
	extract := "-nokeys"
	if wantKey {
		extract = "-nocerts -nodes"
	}
	head := f.head()
	isDER := strings.HasPrefix(head, derSequence)
	decoded, _ := base64.StdEncoding.DecodeString(strings.TrimSpace(f.text)) // the part before an error is enough

	switch {
	case strings.HasPrefix(head, jksMagic), strings.HasPrefix(head, jceksMagic):
		command = "keytool -importkeystore -srckeystore IN -destkeystore OUT.p12 -deststoretype PKCS12" +
			" && openssl pkcs12 " + extract + " -in OUT.p12 -out OUT && rm OUT.p12"
		return "a Java keystore (JKS)", command
	case isDER && strings.Contains(head, pkcs12Version) && strings.Contains(head, oidPKCS7):
		if strings.Contains(f.text, oidPKCS12RC2) {
			extract += " -legacy"
		}
		return "a PKCS#12 keystore", "openssl pkcs12 " + extract + " -in IN -out OUT"
	case bytes.Contains(decoded, []byte(pemBegin)):
		return "base64-encoded, like a value in a Kubernetes Secret", "(umask 077 && base64 -d < IN > OUT)"
	}
	return "", ""
}

// derContents describes a DER file that holds certificates or a private key.
type derContents struct {
	description string
	command     string // converts the file to PEM; see formatError
	isKey       bool
}

// detectDER recognizes certificates and private keys in DER format. It returns nil for other contents.
func (f file) detectDER() *derContents {
	head := f.head()
	isDER := strings.HasPrefix(head, derSequence)
	hasEncryptionOID := strings.Contains(head, oidPKCS5) || strings.Contains(head, oidPKCS12PBE)
	_, certErr := x509.ParseCertificate([]byte(f.text))
	_, keyErr := parseDERKey([]byte(f.text))

	switch {
	case isDER && strings.Contains(head, oidPKCS7):
		return &derContents{description: "a PKCS#7 bundle", command: "openssl pkcs7 -inform DER -print_certs -in IN -out OUT"}
	case certErr == nil:
		return &derContents{description: "a certificate", command: "openssl x509 -inform DER -in IN -out OUT"}
	case keyErr == nil:
		return &derContents{description: "a private key", command: "openssl pkey -inform DER -in IN -out OUT", isKey: true}
	case isDER && hasEncryptionOID:
		return &derContents{description: "an encrypted private key", command: "openssl pkcs8 -inform DER -in IN -out OUT", isKey: true}
	}
	return nil
}

// isSigningRequest reports whether the file holds a certificate signing request in DER or PEM format.
func (f file) isSigningRequest() bool {
	_, err := x509.ParseCertificateRequest([]byte(f.text))
	return err == nil || f.findBlock("CERTIFICATE REQUEST") != nil
}

func (f file) isSSHPublicKey() bool {
	return strings.HasPrefix(f.head(), "ssh-") || strings.HasPrefix(f.head(), "ecdsa-sha2-")
}

// checkSyntax returns an error if the file contains a malformed PEM block. The PEM decoder skips
// such blocks silently.
func (f file) checkSyntax() error {
	switch {
	case strings.Count(f.text, pemBegin) == len(f.blocks()):
		return nil
	case strings.Contains(f.text, "-----"+pemBegin):
		const command = `(umask 077 && awk '{gsub(/----------/, "-----\n-----")} 1' IN > OUT)`
		return f.formatError("missing a line break between two PEM blocks", ".pem", command)
	case strings.Contains(f.text, " "+pemBegin), strings.Contains(f.text, "\t"+pemBegin):
		return f.formatError("indented, which PEM does not allow", ".pem", "(umask 077 && sed 's/^[[:blank:]]*//' IN > OUT)")
	}
	return fmt.Errorf("%s contains a truncated or damaged PEM block; copy the file again", f.path)
}

// formatError returns an error that says what the file is, and ends with a shell command that
// converts it. In command, IN and OUT stand for the input and output files. The command keeps the
// original. If the file's extension denotes another format, the output gets the extension ext.
// Otherwise the output replaces the file. more lists further placeholders and their values.
func (f file) formatError(description, ext, command string, more ...string) error {
	in := escape.ShellQuote(f.path)
	out := escape.ShellQuote(f.path + ".new")
	action := "convert it with"
	replace := fmt.Sprintf(" && mv %[1]s %[1]s.orig && mv %[2]s %[1]s", in, out)
	oldExt := filepath.Ext(f.path)
	denotesOtherFormat := slices.Contains(keystoreExtensions, oldExt) || oldExt == ".p7b" || oldExt == ".der"
	if denotesOtherFormat {
		base := strings.TrimSuffix(f.path, oldExt)
		out = escape.ShellQuote(base + ext)
		action = "use " + out + " instead, after you create it with"
		replace = ""
	}
	placeholders := append(more, "IN", in, "OUT", out)
	command = strings.NewReplacer(placeholders...).Replace(command)
	return fmt.Errorf("%s is %s; %s: %s%s", f.path, description, action, command, replace)
}

func encodeCertificates(list ...*x509.Certificate) (text []byte) {
	for _, c := range list {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: pemCertificate, Bytes: c.Raw})...)
	}
	return text
}

func encodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("cannot encode the private key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: pemPrivateKey, Bytes: der}), nil
}
