//go:build postfix

package postfixtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// authority is the certificate authority that the services trust.
type authority struct {
	key         *ecdsa.PrivateKey
	certificate *x509.Certificate
	pool        *x509.CertPool
	file        string // of the certificate
}

func newAuthority(t *testing.T) *authority {
	ca := &authority{key: newKey(t), pool: x509.NewCertPool(), file: filepath.Join(t.TempDir(), "ca.pem")}
	ca.certificate = &x509.Certificate{
		Subject: pkix.Name{CommonName: "Test CA"}, NotBefore: time.Now().Add(-year), NotAfter: time.Now().Add(year),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	ca.certificate = ca.sign(t, ca.certificate, ca.key)
	ca.pool.AddCert(ca.certificate)
	require.NoError(t, os.WriteFile(ca.file, []byte(toPEM("CERTIFICATE", ca.certificate.Raw)), 0o644))
	return ca
}

// issue returns a certificate for 127.0.0.1, and a file with its key and itself.
func (ca *authority) issue(t *testing.T, validFor time.Duration) (*x509.Certificate, string) {
	key := newKey(t)
	certificate := ca.sign(t, &x509.Certificate{
		Subject: pkix.Name{CommonName: "postfix.test"}, NotBefore: time.Now().Add(-year), NotAfter: time.Now().Add(validFor),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}, key)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	return certificate, toPEM("PRIVATE KEY", der) + toPEM("CERTIFICATE", certificate.Raw)
}

func (ca *authority) sign(t *testing.T, template *x509.Certificate, key *ecdsa.PrivateKey) *x509.Certificate {
	der, err := x509.CreateCertificate(rand.Reader, template, ca.certificate, key.Public(), ca.key)
	require.NoError(t, err)
	certificate, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return certificate
}

func newKey(t *testing.T) *ecdsa.PrivateKey {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return key
}

func toPEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}
