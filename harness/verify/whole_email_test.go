package verify

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestSubjectIsDecodedOnlyIfTheMailAPIEncodedIt(t *testing.T) {
	const encoded = "=?utf-8?b?VsOp?="
	for name, x := range map[string]struct{ sent, header string }{
		"encoded by the API":       {"Vé", encoded},
		"evidence of an older run": {"Vé", "Vé"},
		"sent in this form":        {encoded, encoded},
	} {
		a := &evidence.Attempt{Transport: "resend", Subject: x.sent, Headers: map[string][]string{"Subject": {x.header}}}
		require.Equal(t, x.sent, decodedHeader(a, "Subject"), name)
	}
}
