package trust

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestTheBundleOfARuntimesOwnOpenSSLIsFoundAndAServersCertificateIsNot(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		"conda/ssl/ct_log_list.cnf": {}, "conda/ssl/cert.pem": {},
		"shop/ssl/openssl.cnf": {}, "shop/ssl/cert.pem": {},
	}))
	found := OfLibraries(filepath.Join(dir, "shop"), filepath.Join(dir, "conda"))
	require.Contains(t, found, filepath.Join(dir, "conda/ssl/cert.pem"))
	require.NotContains(t, found, filepath.Join(dir, "shop/ssl/cert.pem"))
}
