package smtp

import (
	"crypto/tls"
	"crypto/x509"
	"time"

	"mailproof/fakes/internal/certificate"
)

// SelfSigned makes a TLS configuration with a fresh certificate for localhost
// and the loopback addresses, valid for a day, and the pool that trusts it.
func SelfSigned() (*tls.Config, *x509.CertPool, error) {
	return certificate.SelfSigned(24*time.Hour, "localhost", "127.0.0.1", "::1")
}
