package decode_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/decode"
)

func TestCRCRLFEndsALineExceptInABinaryPart(t *testing.T) {
	m := decode.Email([]byte("Subject: Reset\r\r\nContent-Type: text/html\r\r\nContent-Transfer-Encoding: quoted-printable\r\r\n\r\r\n<p>Bo=\r\r\ndy"))
	require.Equal(t, []string{"Reset", "<p>Body"}, []string{m.Header.Get("Subject"), m.HTML})
	m = decode.Email([]byte("Content-Type: image/png\r\nContent-Transfer-Encoding: binary\r\n\r\na\r\r\nb"))
	require.Equal(t, "a\r\r\nb", string(m.Attachments[0].Data))
}
