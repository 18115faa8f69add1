package serve

import (
	"bytes"
	"crypto/ed25519"
	"encoding/pem"
	"errors"
	"fmt"
	"os"

	"golang.org/x/crypto/ssh"

	"baton/node/pkg/atomicfile"
)

// loadHostKey reads the host key. It creates an Ed25519 key if the file does not exist.
func loadHostKey(path string) (ssh.Signer, error) {
	_, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) {
		err = createHostKey(path)
		if err != nil {
			return nil, fmt.Errorf("cannot create the host key: %w", err)
		}
	}
	err = checkKeyMode(path)
	if err != nil {
		return nil, err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the host key: %w", err)
	}
	key, err := ssh.ParsePrivateKey(text)
	if err != nil {
		return nil, fmt.Errorf("cannot read host key %s: %w", path, err)
	}
	return key, nil
}

// createHostKey writes a new Ed25519 key to path, in the OpenSSH format and without a passphrase.
func createHostKey(path string) error {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	block, err := ssh.MarshalPrivateKey(key, "")
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(path, pem.EncodeToMemory(block))
}

// checkKeyMode returns an error if anyone but the owner can access the host key file.
func checkKeyMode(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("cannot read the host key: %w", err)
	}
	mode := info.Mode().Perm()
	if mode&0o077 != 0 {
		return fmt.Errorf("%w: host key %s is accessible to other users (mode %#o); run chmod 600 on it",
			ErrConfig, path, mode)
	}
	return nil
}

// fingerprintExtension is the entry of [ssh.Permissions.Extensions] that holds the fingerprint of the
// client's key.
const fingerprintExtension = "fingerprint"

// authorizeKey implements [ssh.ServerConfig.PublicKeyCallback]. It reads the authorized_keys file on
// each call, so that the host can add a participant without a restart.
func (s *Server) authorizeKey(_ ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
	rest, err := os.ReadFile(s.cfg.AuthorizedKeys)
	if err != nil {
		return nil, err
	}
	for {
		var listed ssh.PublicKey
		listed, _, _, rest, err = ssh.ParseAuthorizedKey(rest) // fails if no key is left
		if err != nil {
			return nil, err
		}
		if bytes.Equal(listed.Marshal(), key.Marshal()) {
			extensions := map[string]string{fingerprintExtension: ssh.FingerprintSHA256(key)}
			return &ssh.Permissions{Extensions: extensions}, nil
		}
	}
}
