package trust

import (
	"crypto/sha1"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
)

// The files that [Authority.Write] makes.
const (
	// Own holds only the authority's certificate.
	Own = "ca.pem"
	// Bundle also holds those of the machine.
	Bundle = "bundle.pem"
	// Java holds the same as a key store.
	Java = "bundle.jks"
)

// MachineBundle is the file of the certificates that this machine trusts, "" if there is none.
func MachineBundle() string {
	for _, path := range []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"} {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}

// Write puts the authority's certificate into dir, in the forms that programs read, and returns the
// variables that lead them there. Each program goes on trusting what the caller's variables name.
func (a *Authority) Write(dir string) (variables map[string]string, err error) {
	write := func(name string, data []byte) string {
		path := filepath.Join(dir, name)
		err = errors.Join(err, os.WriteFile(path, data, 0o644))
		return path
	}
	with := func(others string) []byte {
		old, _ := os.ReadFile(others) // a file that cannot be read gave no trust before
		return slices.Concat(old, []byte("\n"), a.PEM())
	}
	all := with(MachineBundle())
	own, bundle := write(Own, a.PEM()), write(Bundle, all)
	write(Java, keyStore(all))
	variables = map[string]string{
		"SSL_CERT_FILE":       bundle, // OpenSSL (Python, Ruby, PHP, Perl, .NET) and Go
		"REQUESTS_CA_BUNDLE":  bundle,
		"CURL_CA_BUNDLE":      bundle,
		"HTTPLIB2_CA_CERTS":   bundle,
		"NODE_EXTRA_CA_CERTS": own,
		"DENO_CERT":           own,
	}
	// These win over the others, and are only replaced: with AWS_CA_BUNDLE, the SDK for Go refuses a program's own HTTP client.
	for _, name := range append(slices.Collect(maps.Keys(variables)), "AWS_CA_BUNDLE", "TWILIO_CA_BUNDLE", "NIX_SSL_CERT_FILE", "PERL_LWP_SSL_CA_FILE") {
		if others := os.Getenv(name); others != "" {
			variables[name] = write(name+".pem", with(others))
		}
	}
	return variables, err
}

// JavaOptions adds the key store in dir to a value of $JAVA_TOOL_OPTIONS. A store that the value
// names still wins.
func JavaOptions(dir, options string) string {
	return `"-Djavax.net.ssl.trustStore=` + filepath.Join(dir, Java) + `" ` + options
}

// keyStore writes certificates in the format JKS, which every Java reads without a password.
func keyStore(bundle []byte) []byte {
	const magic, version, trustedCertificate = 0xfeedfeed, 2, 2
	order := binary.BigEndian
	text := func(b []byte, s string) []byte { return append(order.AppendUint16(b, uint16(len(s))), s...) }
	var entries []byte
	count := 0
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		count++
		entries = text(order.AppendUint32(entries, trustedCertificate), strconv.Itoa(count))
		entries = text(order.AppendUint64(entries, 0), "X.509") // after its date
		entries = append(order.AppendUint32(entries, uint32(len(block.Bytes))), block.Bytes...)
	}
	store := append(order.AppendUint32(order.AppendUint32(order.AppendUint32(nil, magic), version), uint32(count)), entries...)
	// The format's checksum, for programs that give Java's usual password, "changeit", in UTF-16.
	sum := sha1.Sum(append([]byte("\x00c\x00h\x00a\x00n\x00g\x00e\x00i\x00tMighty Aphrodite"), store...))
	return append(store, sum[:]...)
}
