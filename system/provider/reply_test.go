package provider

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorsAreFitForALog(t *testing.T) {
	t.Parallel()
	err := &PermanentError{Failure{Stage: StageRcpt, Code: 550, Err: errors.New("<bob@example.org>: unknown\nask postmaster@example.org\x00\xff")}}
	require.NotContains(t, err.Error(), "bob@")
	require.NotContains(t, err.Error(), "postmaster@")
	require.NotContains(t, err.Error(), "\n")
	err.Err = errors.New(strings.Repeat("ă", 4000))
	require.Less(t, len([]rune(err.Error())), maxLogText+50)
}

func TestProviderID(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"2.0.0 Ok: queued as 4bXz9K0Lq1z":                        "4bXz9K0Lq1z",                      // Postfix
		"OK id=1tHabc-0000Xy-2Z":                                 "1tHabc-0000Xy-2Z",                 // Exim
		"2.0.0 4AUEp7Xk012345 Message accepted for delivery":     "4AUEp7Xk012345",                   // Sendmail
		"Ok 0100019372b6f9a1-5c0a2f5e-000000":                    "0100019372b6f9a1-5c0a2f5e-000000", // SES
		"2.6.0 <abc@x> [InternalId=123, Hostname=h] Queued mail": "123",                              // Exchange
		"2.0.0 thanks\n2.0.0 a lot":                              "thanks a lot",
		"":                                                       "250",
	} {
		require.Equal(t, want, providerID(text), text)
	}
}
