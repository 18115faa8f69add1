package certs

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
)

// ErrRejectedByClient means that a client has aborted the handshake because of the server's
// certificate.
var ErrRejectedByClient = errors.New("the client rejected the server's certificate")

// certificateAlerts describes the alerts that reject a certificate; see RFC 8446, section 6.2.
var certificateAlerts = map[tls.AlertError]string{
	42: "bad certificate",
	43: "unsupported certificate",
	44: "revoked certificate",
	45: "expired certificate",
	46: "unknown certificate",
	48: "unknown CA",
}

// fatalAlertPrefix is the start of an unencrypted alert record: the content type, the version, the
// length and the level. The alert's code follows.
const fatalAlertPrefix = "\x15\x03\x03\x00\x02\x02"

// alertRecordSize is the size of an unencrypted alert record in bytes.
const alertRecordSize = len(fatalAlertPrefix) + 1

// explainRejection returns an [ErrRejectedByClient] if a certificate alert has caused the error of a
// server's handshake. Otherwise it returns err. tail holds the last bytes that the client has sent.
//
// Under TLS 1.3, OpenSSL sends the alert without encryption. Package tls then reports a bad record MAC.
func explainRejection(err error, tail []byte) error {
	network, isNetwork := errors.AsType[*net.OpError](err)
	for code, text := range certificateAlerts {
		// Package tls exports no type for a received alert.
		isReceived := isNetwork && network.Op == "remote error" && network.Err.Error() == code.Error()
		isUnencrypted := bytes.Equal(tail, append([]byte(fatalAlertPrefix), byte(code)))
		if isReceived || isUnencrypted {
			return fmt.Errorf("%w (%s)", ErrRejectedByClient, text)
		}
	}
	return err
}
