package cluster

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckServerCertificate(t *testing.T) {
	withRSA := func(bits uint) any { return &rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), bits-1)} }
	for message, leaf := range map[string]*x509.Certificate{
		"1024 bits":  {PublicKey: withRSA(1024)},
		"P-224":      {PublicKey: &ecdsa.PublicKey{Curve: elliptic.P224()}},
		"serverAuth": {ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}},
	} {
		require.ErrorContains(t, checkServerCertificate(leaf), message)
	}
	both := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}
	require.NoError(t, checkServerCertificate(&x509.Certificate{PublicKey: withRSA(2048), ExtKeyUsage: both}))
	require.NoError(t, checkServerCertificate(&x509.Certificate{PublicKey: &ecdsa.PublicKey{Curve: elliptic.P256()}}))
}
