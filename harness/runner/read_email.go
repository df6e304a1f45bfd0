package runner

import (
	"strings"

	"mailproof/fakes/decode"
	"mailproof/harness/evidence"
	"mailproof/harness/targets"
)

// There may be 50,000 marketing emails. Those among the first attempts are read whole, and then one
// in campaignSample.
const (
	firstAttempts  = 1000
	campaignSample = 50
)

// readEmail adds the email that the mail server has kept of an attempt.
func readEmail(a *evidence.Attempt, kept func(id int64) ([]byte, bool)) {
	if !a.Stored || strings.HasPrefix(a.Key, "campaign:") && a.ID > firstAttempts && a.ID%campaignSample != 0 {
		return
	}
	raw, ok := kept(a.ID)
	if !ok {
		return
	}
	m := decode.Email(raw)
	a.Texts, a.Headers = []string{m.Text, m.HTML}, m.Header
	for _, part := range m.Parts {
		a.Parts = append(a.Parts, strings.ToLower(part))
	}
	if len(m.Attachments) > 0 {
		a.Parts = nil
	}
	for _, file := range m.Attachments {
		a.Parts = append(a.Parts, evidence.AttachmentPart(file.Name, file.Type, file.Data))
	}
	// What the reader had to mend must not pass for a right email: no request asks for such parts.
	a.Parts = append(a.Parts, m.Problems...)
}

// describe adds to a request what its emails must be, as far as the target says that.
func describe(target targets.Parts, o *evidence.Op) {
	if target.Model == nil {
		return
	}
	if o.Name == "campaign" && o.Campaign != nil && o.Campaign.Emails == nil {
		o.Campaign.Emails = target.Model.Offers(o.Campaign.ID)
	}
	if o.Name == "confirm" || o.Name == "reopen" {
		o.Email = target.Model.Ticket(o.Booking)
	}
	if target.Bookings != nil {
		target.Bookings.AddSMS(o)
	}
}
