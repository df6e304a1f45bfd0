package dialect

import (
	"context"
	"crypto/hmac"
	"crypto/sha1" // Twilio's choice
	"encoding/base64"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/script"
)

const (
	callbackTimeout   = 15 * time.Second
	parallelCallbacks = 32
)

// Callback is one attempt to tell the sender of an SMS its status.
type Callback struct {
	SID    string `json:"sid"`
	Status string `json:"status"`
	// Code is the status of the receiver's reply. Without one, Error says why.
	Code  int    `json:"code,omitempty"`
	Error string `json:"error,omitempty"`
	Fault string `json:"fault,omitempty"` // the injected ones, joined by commas
}

// Callbacks returns the latest ones (10,000 at least) that are over, the oldest first.
func (s *Set) Callbacks() []Callback {
	log, _ := s.carrier.sender.Attempts()
	return log
}

// Signature is the X-Twilio-Signature of a form that is posted to a URL.
func Signature(token, address string, form url.Values) string {
	mac := hmac.New(sha1.New, []byte(token))
	mac.Write([]byte(address))
	for _, name := range slices.Sorted(maps.Keys(form)) {
		for _, value := range slices.Sorted(slices.Values(form[name])) {
			mac.Write([]byte(name + value))
		}
	}
	return base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// courier sends the callbacks of one SMS, one after another. Only it has the token, and only until the last one.
type courier struct {
	*carrier
	ctx        context.Context
	sms        planned
	url, token string
}

func (k *carrier) follow(p planned, address, token string) {
	k.sender.Go(func(ctx context.Context) { courier{k, ctx, p, address, token}.run() },
		Callback{SID: p.SID, Error: "not sent: too many callbacks are waiting"})
}

func (c courier) run() {
	for _, ch := range c.sms.changes {
		if !c.waitUntil(ch.at) {
			return
		}
		now := c.core.Wall() // before the rule counts: whoever sees the count may move the clock past a delay
		faults := c.core.Engine.Decide(c.event(ch))
		if slices.ContainsFunc(faults, func(f script.Fault) bool { return f.Action.Kind == script.Reorder }) {
			defer c.deliver(ch, faults, now) // after the later ones
			continue
		}
		c.deliver(ch, faults, now)
	}
}

func (c courier) event(ch change) script.Event {
	return script.Event{
		Stage: httpcore.StageWebhook, Transport: twilioName, Sender: c.sms.From, Recipients: []string{c.sms.To},
		Subject: ch.status + " " + c.sms.To + ": " + c.sms.Body, Nth: 1,
		Header: func(name string) []string {
			if name == ":type" {
				return []string{ch.status}
			}
			return nil
		},
	}
}

// waitUntil waits for a time on the movable clock; false if the callbacks were ended.
func (c courier) waitUntil(at time.Time) bool {
	return c.sender.WaitUntil(c.ctx, at.Sub(c.core.Started), nil)
}

func (c courier) deliver(ch change, faults []script.Fault, due time.Time) {
	times, token := 1, c.token
	var names []string
	for _, f := range faults {
		names = append(names, f.Action.Name())
		switch f.Action.Kind {
		case script.Delay:
			due = due.Add(f.Action.For.D())
		case script.Drop:
			times = 0
		case script.Duplicate:
			times *= 2
		case BadSignature:
			token += " is wrong"
		}
	}
	entry := Callback{SID: c.sms.SID, Status: ch.status, Fault: strings.Join(names, ",")}
	if times == 0 {
		entry.Error = "not sent: a rule dropped it"
		c.sender.Record(c.ctx, entry)
	}
	for ; times > 0 && c.waitUntil(due); times-- {
		code, err := c.post(c.form(ch), token)
		if entry.Code, entry.Error = code, ""; err != nil {
			entry.Error = err.Error()
		}
		c.sender.Record(c.ctx, entry)
	}
}

func (c courier) form(ch change) url.Values {
	t := c.sms
	form := url.Values{
		"MessageSid": {t.SID}, "SmsSid": {t.SID}, "AccountSid": {t.Account}, "ApiVersion": {twilioVersion},
		"MessageStatus": {ch.status}, "SmsStatus": {ch.status}, "To": {t.To}, "From": {t.From},
	}
	if t.Service != "" {
		form.Set("MessagingServiceSid", t.Service)
	}
	if ch.code != 0 {
		form.Set("ErrorCode", strconv.Itoa(ch.code))
	}
	return form
}

// post signs the URL that the sender named, without its login and its fragment, wherever the callback goes.
func (c courier) post(form url.Values, token string) (int, error) {
	signed, _, _ := strings.Cut(c.url, "#")
	target, err := url.Parse(signed)
	if err != nil {
		return 0, errors.New("not sent: the URL is wrong")
	}
	if target.User != nil {
		public := *target
		public.User = nil
		signed = public.String()
	}
	headers := map[string]string{
		"Content-Type": "application/x-www-form-urlencoded; charset=utf-8", "User-Agent": "TwilioProxy/1.1",
		"X-Twilio-Signature": Signature(token, signed, form),
	}
	if c.opt.CallbackAddr != "" {
		headers["X-Forwarded-Proto"], headers["Host"] = target.Scheme, target.Host
		target.Scheme, target.Host = "http", c.opt.CallbackAddr
	}
	return c.sender.Post(c.ctx, target.String(), []byte(form.Encode()), headers)
}
