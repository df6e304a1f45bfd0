package dlq

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/mail"
)

// The replies go through package mail's error, so that a change of its wording shows here.
func TestWhichRejectionsAreVerdictsOnAnAddress(t *testing.T) {
	t.Parallel()
	const recipient = "spam.fan@example.test"
	reply := func(stage mail.Stage, code int, enhanced, text string) mail.Failure {
		return mail.Failure{Stage: stage, Code: code, Enhanced: enhanced, Err: errors.New(text)}
	}
	_, malformed := mail.ParseAddress("anna")
	for isVerdict, failures := range map[bool][]mail.Failure{
		true: {
			reply(mail.StageRcpt, 550, "5.1.1", "<"+recipient+">: Recipient address rejected: User unknown in virtual mailbox table"),
			reply(mail.StageRcpt, 550, "5.1.2", "<"+recipient+">: Recipient address rejected: Domain not found"),
			reply(mail.StageRcpt, 501, "5.1.3", "Bad recipient address syntax"),
			reply(mail.StageRcpt, 552, "5.2.2", "Mailbox full"),
			reply(mail.StageRcpt, 550, "", "Benutzer unbekannt"),
			reply(mail.StageDot, 554, "", "delivery error: This user doesn't have a yahoo.com account"),
			reply(mail.StageDot, 554, "", "Message rejected: Address blacklisted"),
			reply(mail.StageResponse, 422, "", "validation_error: Invalid `to` field."),
			{Stage: mail.StageRender, Err: fmt.Errorf("recipient: %w", malformed)},
		},
		false: {
			reply(mail.StageRcpt, 554, "5.7.1", "<"+recipient+">: Recipient address rejected: Access denied"),
			reply(mail.StageRcpt, 550, "5.7.1", "Service unavailable"),
			reply(mail.StageRcpt, 554, "5.3.5", "Server configuration error"),
			reply(mail.StageMail, 552, "5.3.4", "Message size exceeds fixed limit"),
			reply(mail.StageDot, 550, "", "Nicht heute"),
			reply(mail.StageDot, 554, "5.7.1", "Spam message rejected"),
			reply(mail.StageResponse, 422, "", "validation_error: Missing `html` or `text` field."),
			{Stage: mail.StageMail, Err: fmt.Errorf("sender: %w", malformed)},
		},
	} {
		for _, f := range failures {
			stored := (&mail.PermanentError{Failure: f}).Error()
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
