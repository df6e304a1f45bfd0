package retention

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPersonIsFoundAndNobodyElse(t *testing.T) {
	t.Parallel()
	p, err := NewPerson([]string{"Zoë <Zoë@bücher.example>", "anna@x.test", "+49 151 1234-5678"})
	require.NoError(t, err)
	for _, recipient := range []string{"ANNA@x.test ", "Anna <anna@x.test>", "anna@x.test.", "+49 151 12345678", "zoe\u0308@xn--bcher-kva.example", "+4915112345678"} {
		assert.True(t, p.is(recipient), recipient)
	}
	for _, recipient := range []string{"", "hanna@x.test", "anna+1@x.test", "o'anna@x.test", "+49151123456789"} {
		assert.False(t, p.is(recipient), recipient)
	}
	for text, want := range map[string]bool{
		`{"recipient":"Anna@X.test"`:            true,
		`{"to":"zo\u00eb@b\u00FCcher.example"}`: true,
		`"wrote:\nanna@x.test"`:                 true,
		"called anna@x.test. No answer":         true,
		"?to=anna%40x.test&a=1":                 true,
		"\xff+4915112345678\x00":                true,
		"hanna@x.test, jo.anna@x.test":          false,
		"anna@x.test.org anna@x.tests":          false,
		"+49151123456789":                       false,
	} {
		assert.Equal(t, want, p.namedIn(text), text)
	}
	for _, bad := range []string{"", "anna", "@x.test", "015112345678", "%"} {
		_, err := NewPerson([]string{bad})
		assert.ErrorContains(t, err, "neither an email address nor a phone number", bad)
	}
}
