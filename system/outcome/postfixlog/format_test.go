package postfixlog

import (
	"bytes"
	"compress/gzip"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/outcome/postfixlog/logtail"
)

func TestAnUnreadableFormatIsQuotedWithoutAddresses(t *testing.T) {
	t.Parallel()
	for first, want := range map[string]string{
		`{"log":"smtp[1]: A1: to=\u003canna@example.test\u003e\n"}`:        "which is JSON",
		`A1: to=<"anna b"@example.test>, relay=mx[192.0.2.7]:25`:           `"A1: to=<***>, relay=mx[***]:25"`,
		`connect from unknown[2001:db8::7]`:                                `"connect from unknown***"`,
		`GET /track?to=anna%40example.test`:                                `"GET /track?to=***"`,
		`-- No entries --`:                                                 `"-- No entries --"`,
		"\xfd7zXZ\x00anna":                                                 "decompress",
		"Thư " + strings.Repeat("x", maxQuote-12) + " <anna@example.test>": "Thư ",
	} {
		err := errFormat(first)
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, "journalctl -o short")
		require.NotContains(t, err.Error(), "anna")
	}
}

func TestAContainersTagMayHaveASlash(t *testing.T) {
	t.Parallel()
	const inner = "Jan 02 13:09:07 mx postfix/qmgr[3]: A1: removed"
	for tag, want := range map[string]string{
		"mail[700]": "qmgr", "shop/postfix[700]": "qmgr", "docker/registry.test/shop/mail:3.7[700]": "qmgr",
		"postfix/smtpd[700]": "smtpd", "postfix/postscreen[700]": "postscreen", // a client may have chosen the text
	} {
		l, ok := parseLine("Jan 02 13:09:07 host " + tag + ": " + inner)
		require.True(t, ok, tag)
		require.Equal(t, want, l.daemon, tag)
	}
}

func TestACompressedLogIsReadOnlyIfItIsWhole(t *testing.T) {
	t.Parallel()
	s := newShop(t).incident()
	var file bytes.Buffer
	compressor := gzip.NewWriter(&file)
	_, err := compressor.Write([]byte(textOf(s.lines)))
	require.NoError(t, err)
	require.NoError(t, compressor.Close())

	require.ErrorContains(t, Run(t.Context(), s.Config, bytes.NewReader(file.Bytes()[:20])), "compressed input is incomplete")
	s.read(file.String())
	s.requireStates(delivery.Sent, delivery.Pending)
}

func TestAFollowedLogOfAnotherFormatIsNamed(t *testing.T) {
	t.Parallel()
	f := newShop(t).newFollower()
	f.Log = slog.New(slog.NewTextHandler(f, nil))
	require.NoError(t, os.WriteFile(f.path, []byte(`{"log":"connect from unknown"}`+"\n"), 0o600))
	f.start()
	f.await("which is JSON")
}

func TestACompressedLogIsNotFollowed(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "mail.log.2.gz")
	require.NoError(t, os.WriteFile(path, []byte("\x1f\x8b\x08"), 0o600))
	require.ErrorContains(t, logtail.Check(path), "omit --follow")
}
