package dlq

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/provider"
)

// The replies go through package provider's error, so that a change of its wording shows here.
func TestWhichRejectionsAreVerdictsOnAnAddress(t *testing.T) {
	t.Parallel()
	const recipient = "spam.fan@example.test"
	reply := func(stage provider.Stage, code int, enhanced, text string) provider.Failure {
		return provider.Failure{Stage: stage, Code: code, Enhanced: enhanced, Err: errors.New(text)}
	}
	_, malformed := provider.ParseAddress("anna")
	for isVerdict, failures := range map[bool][]provider.Failure{
		true: {
			reply(provider.StageRcpt, 550, "5.1.1", "<"+recipient+">: Recipient address rejected: User unknown in virtual mailbox table"),
			reply(provider.StageRcpt, 550, "5.1.2", "<"+recipient+">: Recipient address rejected: Domain not found"),
			reply(provider.StageRcpt, 501, "5.1.3", "Bad recipient address syntax"),
			reply(provider.StageRcpt, 552, "5.2.2", "Mailbox full"),
			reply(provider.StageRcpt, 550, "", "Benutzer unbekannt"),
			reply(provider.StageDot, 554, "", "delivery error: This user doesn't have a yahoo.com account"),
			reply(provider.StageDot, 554, "", "Message rejected: Address blacklisted"),
			reply(provider.StageResponse, 422, "", "validation_error: Invalid `to` field."),
			{Stage: provider.StageRender, Err: fmt.Errorf("recipient: %w", malformed)},
		},
		false: {
			reply(provider.StageRcpt, 554, "5.7.1", "<"+recipient+">: Recipient address rejected: Access denied"),
			reply(provider.StageRcpt, 550, "5.7.1", "Service unavailable"),
			reply(provider.StageRcpt, 554, "5.3.5", "Server configuration error"),
			reply(provider.StageMail, 552, "5.3.4", "Message size exceeds fixed limit"),
			reply(provider.StageDot, 550, "", "Nicht heute"),
			reply(provider.StageDot, 554, "5.7.1", "Spam message rejected"),
			reply(provider.StageResponse, 422, "", "validation_error: Missing `html` or `text` field."),
			{Stage: provider.StageMail, Err: fmt.Errorf("sender: %w", malformed)},
		},
	} {
		for _, f := range failures {
			stored := (&provider.PermanentError{Failure: f}).Error()
			require.Equal(t, isVerdict, IsVerdictOnAddress(stored, recipient), stored)
		}
	}
}

func TestWhichTemporaryRejectionsBlameTheAddress(t *testing.T) {
	t.Parallel()
	for stored, want := range map[string]bool{
		"transient at rcpt: 450 4.1.2: Recipient address rejected: Domain not found": true,
		"transient at rcpt: 450 4.1.8: Sender address rejected: Domain not found":    false,
		"transient at rcpt: 452 4.3.1: Insufficient system storage":                  false,
		"transient at rcpt: 450 4.2.0: Greylisted":                                   false,

		"transient at rcpt: 452 4.2.2: Mailbox full":                 true,
		"transient at rcpt: 451 4.3.5: Server configuration problem": false,
		"transient at connect: connection refused":                   false,
	} {
		require.Equal(t, want, blamesAddress(stored, "anna@example.test"), stored)
	}
}
