package address

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAMisspeltRecipientMeansItsAddress(t *testing.T) {
	t.Parallel()
	for _, recipient := range []string{
		"Anna@X.test", "anna@x.test.", "anna@x.test/", "anna@x.test;", "'anna@x.test'", "'anna@x.test", ".anna@x.test", "mailto:anna@x.test",
		"Anna <anna@x.test>", "<anna@x.test>", `"anna"@x.test`, "anna @x.test", "an\u200bna@x.test", "ben@x.test, anna@x.test",
	} {
		assert.Contains(t, Meant(recipient), "anna@x.test", recipient)
	}
	for _, recipient := range []string{"", "hanna@x.test.", "o'anna@x.test", "jo.anna@x.test/", "anna@x.test.org", "anna+1@x.test"} {
		assert.NotContains(t, Meant(recipient), "anna@x.test", recipient)
	}
	assert.Equal(t, []string{"+4915112345678"}, Meant("+49 151 1234-5678"))
}
