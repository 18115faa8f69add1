package certs_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/auth/certs"
	"baton/node/auth/revocation"
)

func TestDescribeCertificateFromAnotherCA(t *testing.T) {
	notBefore := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	c := &x509.Certificate{
		SerialNumber: big.NewInt(0x0a1f),
		NotBefore:    notBefore,
		Subject:      pkix.Name{SerialNumber: "employee 17"},
	}
	serial, err := revocation.ParseSerial("serial=0A1F")
	require.NoError(t, err)
	require.Equal(t, revocation.Certificate{Serial: serial, Issued: notBefore}, certs.Describe(c))
}
