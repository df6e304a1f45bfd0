package provider

import (
	"cmp"
	"context"

	"github.com/emersion/go-smtp"

	"mailproof/system/contract/address"
	"mailproof/system/platform/plaintext"
)

// Probe checks without an email that the server accepts the login, the sender's address and a recipient, over a
// connection of its own. The recipient is [SMTPConfig.ProbeRecipient], or else the sender. Only then is a permanent
// rejection of that recipient no error, because a sender's address need not have a mailbox. It sends no DATA. Its
// errors are those of Send.
func (s *SMTPSender) Probe(ctx context.Context, from string) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.SendTimeout)
	defer cancel()
	c, err := s.connect(ctx, &slot{name: s.cfg.Names[0]})
	if err != nil {
		return err
	}
	c.expiry.Stop()
	defer c.endWith(ctx)()
	defer c.quit()
	to := cmp.Or(address.Punycode(s.cfg.ProbeRecipient), from)
	if err := c.probeSender(ctx, from, to); err != nil {
		return err
	}
	err = c.client.Rcpt(to, nil)
	if err == nil {
		return nil
	}
	f := failure(ctx, StageRcpt, err)
	r := rowOf(f, from, to)
	isVerdict := f.Code/100 == 5 && r.about != AboutAccount
	if isVerdict && s.cfg.ProbeRecipient == "" {
		return nil
	}
	return r.refusal(f)
}

// probeSender begins a transaction that the session's next email resets.
func (c *session) probeSender(ctx context.Context, from, to string) error {
	defer c.endWith(ctx)()
	c.reset = true
	err := c.client.Mail(from, &smtp.MailOptions{UTF8: !plaintext.IsASCII([]byte(from + to))})
	if err == nil {
		return nil
	}
	f := failure(ctx, StageMail, err)
	return c.refuse(f, rowOf(f, from, ""))
}
