package zkclient

import (
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha3"
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"
)

const userDefault = "baton"

// ACL is the access control list of a znode.
type ACL = []zk.ACL

// Passwords holds credentials for ZooKeeper's digest scheme, each as user:password. The first entry
// is the current password. During a password rotation, the previous password follows it.
type Passwords []string

// ParsePasswords parses one user:password per line, and ignores empty and repeated lines. The user
// of a line without a colon is "baton". Errors never contain a password.
func ParsePasswords(text string) (list Passwords, err error) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		if !strings.Contains(line, ":") {
			line = userDefault + ":" + line
		}
		user, password, _ := strings.Cut(line, ":")
		if user == "" || password == "" {
			return nil, errors.New("the ZooKeeper password must have the form user:password")
		}
		if !slices.Contains(list, line) {
			list = append(list, line)
		}
	}
	return list, nil
}

// Users returns the user name of each password. User names are not secret.
func (p Passwords) Users() (users []string) {
	for _, credentials := range p {
		user, _, _ := strings.Cut(credentials, ":")
		users = append(users, user)
	}
	return users
}

// digestAlgorithms lists the common values of the server setting
// DigestAuthenticationProvider.digestAlg. The default is SHA-1.
var digestAlgorithms = []func([]byte) []byte{
	func(b []byte) []byte {
		sum := sha1.Sum(b)
		return sum[:]
	},
	func(b []byte) []byte {
		sum := sha256.Sum256(b)
		return sum[:]
	},
	func(b []byte) []byte {
		sum := sha3.Sum256(b)
		return sum[:]
	},
}

// NamedIn returns the passwords that have an entry in acl.
func (p Passwords) NamedIn(acl ACL) Passwords {
	named, _ := p.match(acl)
	return named
}

// ACLLike returns an ACL that grants all permissions to the passwords and to no other identity. It
// uses the digest algorithm of acl, and returns nil if acl names none of the passwords.
func (p Passwords) ACLLike(acl ACL) ACL {
	_, entries := p.match(acl)
	return entries
}

// match tries each digest algorithm until acl contains the digest of at least one password.
// named lists the passwords whose digests acl contains. entries holds one ACL entry for every password in p,
// hashed with the same algorithm. Both are nil if there is no match.
func (p Passwords) match(acl ACL) (named Passwords, entries ACL) {
	for _, hash := range digestAlgorithms {
		entries = nil
		for i, user := range p.Users() {
			digest := hash([]byte(p[i])) // p[i] has the form user:password
			id := user + ":" + base64.StdEncoding.EncodeToString(digest)
			entries = append(entries, zk.ACL{Perms: zk.PermAll, Scheme: "digest", ID: id})
			if slices.ContainsFunc(acl, func(a zk.ACL) bool { return a.Scheme == "digest" && a.ID == id }) {
				named = append(named, p[i])
			}
		}
		if named != nil {
			return named, entries
		}
	}
	return nil, nil
}

// CallerACL returns the ACL that the server expands to all identities of the connection. With TLS,
// these include the subject of the client certificate.
func CallerACL() ACL { return zk.AuthACL(zk.PermAll) }

// WithWorldRead returns a copy of acl that also lets every client read the znode.
func WithWorldRead(acl ACL) ACL { return slices.Concat(acl, zk.WorldACL(zk.PermRead)) }

// Passwords returns the client's passwords. The result is empty without authentication, and must not
// be modified.
func (c *Client) Passwords() Passwords { return *c.passwords.Load() }

// SetPasswords replaces the client's passwords. All later requests are authenticated with them. The
// session and the connection are kept, so a removed password remains valid on the current
// connection.
func (c *Client) SetPasswords(p Passwords) { c.passwords.Store(&p) }
