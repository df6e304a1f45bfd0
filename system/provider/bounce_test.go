package provider

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestIsHardBounce(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		stage          Stage
		code           int
		enhanced, text string
		want           bool
	}{
		{StageRcpt, 550, "5.1.1", "The email account that you tried to reach does not exist. Please try double-checking the recipient's email address", true},
		{StageRcpt, 550, "5.1.1", "<spam@example.test>: Recipient address rejected: User unknown in relay recipient table", true},
		{StageRcpt, 550, "5.1.10", "RESOLVER.ADR.RecipientNotFound; Recipient not found by SMTP address lookup", true},
		{StageRcpt, 550, "5.2.1", "The email account that you tried to reach is inactive", true},
		{StageRcpt, 550, "", "Unrouteable address", true},
		{StageRcpt, 550, "", "No such user here", true},
		{StageRcpt, 553, "5.3.0", "<spam@example.test>... User unknown", true},
		{StageDot, 554, "", "delivery error: dd This user doesn't have a yahoo.com account", true},
		{StageRcpt, 550, "5.4.1", "Recipient address rejected: Access denied. For more information see https://aka.ms/EXOSmtpErrors", true},
		{StageRcpt, 550, "5.4.4", "Invalid domain", true},
		{StageRcpt, 550, "5.4.310", "DNS domain example.test does not exist", true},
		{StageRcpt, 554, "5.4.4", "No MX record for example.test", true},
		{StageRcpt, 550, "5.5.0", "Requested action not taken: mailbox unavailable (S2017062302)", true},
		{StageRcpt, 550, "", "#5.1.0 Address rejected.", true},
		{StageRcpt, 550, "5.1.1", "Refused because of the recipient's preferences", false},
		{StageRcpt, 550, "5.4.4", "Unable to route", false},
		{StageRcpt, 550, "5.4.1", "Relay Access Denied", false},
		{StageRcpt, 550, "5.1.1", "Too many recipients this hour", false},
		{StageRcpt, 550, "5.1.1", "Hourly sending limit reached", false},
		{StageRcpt, 550, "5.2.1", "The user you are trying to contact is receiving mail at a rate that prevents additional messages from being delivered", false},
		{StageRcpt, 552, "5.2.2", "Mailbox full", false},
		{StageRcpt, 550, "5.7.1", "Recipient address rejected: Access denied", false},
		{StageRcpt, 550, "5.7.1", "No such user or not allowed", false},
		{StageRcpt, 550, "5.1.1", "<shop@example.test>: Sender address rejected: User unknown in virtual mailbox table", false},
		{StageRcpt, 550, "5.1.8", "Bad outbound address", false},
		{StageRcpt, 550, "", "Requested action not taken: mailbox unavailable", true},
		{StageRcpt, 550, "", "Requested action not taken: mailbox unavailable\nReject due to policy restrictions", false},
		{StageRcpt, 550, "", "Relaying denied: unknown user", false},
		{StageDot, 554, "5.6.0", "Invalid address in header", false},
		{StageMail, 550, "5.1.1", "User unknown", false},
		{StageResponse, 422, "", "Invalid `to` field", false},
		{StageRender, 0, "", "invalid address", false},
	} {
		e := &PermanentError{Failure{Stage: c.stage, Code: c.code, Enhanced: c.enhanced, Err: errors.New(c.text)}}
		assert.Equal(t, c.want, e.IsHardBounce("spam@example.test"), "%+v", c)
	}
}
