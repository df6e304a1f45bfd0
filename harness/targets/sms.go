package targets

import (
	"strings"

	"mailproof/harness/evidence"
)

// smsSender is a number that Twilio publishes for tests.
const smsSender = "+15005550006"

// smsSuffix makes the key of a ticket's SMS from that of its email.
const smsSuffix = ":sms"

func (c PipelineConfig) setSMS(env map[string]string) {
	if c.TwilioURL == "" {
		return
	}
	env["NOTIFYD_TWILIO_URL"], env["NOTIFYD_TWILIO_FROM"] = c.TwilioURL, smsSender
	env["NOTIFYD_TWILIO_ACCOUNT_SID"], env["NOTIFYD_TWILIO_AUTH_TOKEN"] = "AC"+strings.Repeat("0", 32), strings.Repeat("1", 32)
	if c.ReconcileEvery == 0 { // or a row could change while the end of the run is read
		env["NOTIFYD_TWILIO_LIST"] = "off"
	}
	if c.SMSPolicy != "" {
		env["NOTIFYD_SMS_POLICY"] = c.SMSPolicy
	}
}

// channels are those of a customer who wants an SMS.
type channels struct {
	phone   string
	noEmail bool
}

// BySMS lets a booking that is not made yet ask for its ticket by SMS: as well as by email, or instead.
func (p *Pipeline) BySMS(booking, phone string, noEmail bool) {
	p.bySMS.Store(booking, channels{phone, noEmail})
}

// channelsOf is zero for a booking that wants only an email.
func (p *Pipeline) channelsOf(booking string) channels {
	stored, _ := p.bySMS.Load(booking)
	c, _ := stored.(channels)
	return c
}

// with adds the channels to the request of a booking.
func (c channels) with(request map[string]any) map[string]any {
	switch {
	case c.noEmail:
		request["phone"], request["channels"] = c.phone, []string{"SMS"}
		delete(request, "recipient")
	case c.phone != "":
		request["phone"], request["channels"] = c.phone, []string{"EMAIL", "SMS"}
	}
	return request
}

// AddSMS makes an operation on a booking's email one on its SMS too, or on that alone.
func (p *Pipeline) AddSMS(o *evidence.Op) {
	c := p.channelsOf(o.Booking)
	if c.phone == "" || o.Name == "refusal" {
		return
	}
	sms := evidence.Part{Key: o.Key + smsSuffix, Recipient: c.phone, Terms: evidence.Terms{SMS: true, Event: o.Key}}
	if o.Email != nil {
		sms.Email = ticketSMS(o.Booking, p.cfg.FallbackLocale)
	}
	if c.noEmail {
		o.Key, o.Recipient, o.Email, o.Terms = sms.Key, sms.Recipient, sms.Email, sms.Terms
	} else {
		o.Also = []evidence.Part{sms}
	}
}
