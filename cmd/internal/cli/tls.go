package cli

import (
	"crypto/tls"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"baton/node/auth/certs"
)

// TLSFlags is whom a command believes to be a node or a broker, and the certificate that it
// shows itself.
type TLSFlags struct{ CA, Cert string }

func (t *TLSFlags) AddFlags(c *cobra.Command) {
	c.Flags().StringVar(&t.CA, "ca", "", "CA certificate `file`; enables TLS and verifies the nodes")
	c.Flags().StringVar(&t.Cert, "cert", "", "client certificate `file` for mutual TLS; the key has the same name with the extension .key")
}

// Keys are nil without TLS.
func (t *TLSFlags) Keys() (*certs.Keys, error) {
	if t.CA == "" && t.Cert == "" {
		return nil, nil
	}
	f := certs.Files{CA: t.CA, Cert: t.Cert}
	if t.Cert != "" {
		f.Key = strings.TrimSuffix(t.Cert, filepath.Ext(t.Cert)) + ".key"
	}
	k, err := certs.Open(f, "", nil)
	if err != nil {
		return nil, Exit(ExitUsage, err)
	}
	return k, nil
}

// NodeTLS is how clients speak to nodes; nil without TLS.
func (t *TLSFlags) NodeTLS() (*tls.Config, error) {
	k, err := t.Keys()
	if k == nil || err != nil {
		return nil, err
	}
	return k.NodeClientConfig(""), nil
}

// flags are those that another command needs for the same.
func (t *TLSFlags) flags() (s string) {
	if t.CA != "" {
		s += " --ca " + t.CA
	}
	if t.Cert != "" {
		s += " --cert " + t.Cert
	}
	return s
}
