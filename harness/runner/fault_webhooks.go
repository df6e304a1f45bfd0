package runner

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/overdue"
	"mailproof/harness/verify/scenariocheck"
	"mailproof/internal/sleep"
)

// bouncingEmails is how many emails bounce.
const bouncingEmails = 20

// hookServer is a mail server that sends webhooks.
type hookServer interface {
	faults.MailServer
	Deliveries() []resendapi.Delivery
	Advance(d time.Duration)
}

// hooking loses, duplicates and forges webhooks, and lets some emails bounce.
type hooking struct {
	env    *Env
	server hookServer // nil: the mail server sends none
	back   []Booking
	rules  []string
}

func (u users) LoseWebhooks() faults.Fault {
	h := &hooking{env: u.Env, back: u.Plan.DuringFaults[:min(bouncingEmails, len(u.Plan.DuringFaults))]}
	h.server, _ = u.Mail.(hookServer)
	return h
}

func (*hooking) Name() string   { return faults.LoseWebhooksName }
func (*hooking) Target() string { return "mail API" }

func (h *hooking) Available() error {
	if h.server == nil || h.env.Parts.Customer == nil {
		return errors.New("the mail server sends no webhooks, or the target reports no status of emails")
	}
	return nil
}

func (h *hooking) Inject(context.Context) error {
	rules := []script.Rule{
		// Either webhook resolves an email. A quarter of the emails lose both.
		resendapi.On(resendapi.StageWebhook, resendapi.Drop).Header(":type", "email.sent").Chance(0.5).Rule(),
		resendapi.On(resendapi.StageWebhook, resendapi.Drop).Header(":type", "email.delivered").Chance(0.5).Rule(),
		resendapi.On(resendapi.StageWebhook, resendapi.Duplicate).Chance(0.3).Rule(),
		resendapi.On(resendapi.StageWebhook, resendapi.BadSignature).First(1).Chance(0.2).Rule(),
	}
	for _, b := range h.back {
		rules = append(rules, resendapi.On(resendapi.StageLifecycle, resendapi.Bounce).To(b.Recipient).Rule())
	}
	for _, r := range rules {
		id, err := h.server.AddRule(r)
		if err != nil {
			return err
		}
		h.rules = append(h.rules, id)
	}
	return nil
}

func (h *hooking) Remove(context.Context) error {
	for _, id := range h.rules {
		h.server.RemoveRule(id)
	}
	return nil
}

// Witness counts the webhooks, and waits for the reported status of the emails that bounced.
func (h *hooking) Witness(ctx context.Context) (faults.Witness, error) {
	// Advance the provider's clock, so that it retries its webhooks now.
	h.server.Advance(time.Hour)
	lost, accepted, refused := 0, 0, 0
	for _, d := range h.server.Deliveries() {
		switch {
		case d.Status >= 200 && d.Status < 300:
			accepted++
		case d.Status == 401:
			refused++
		case d.Status == 0:
			lost++
		}
	}
	keys, err := h.awaitReported(ctx)
	if err != nil {
		return faults.Witness{}, err
	}
	if err := h.lie(ctx); err != nil {
		return faults.Witness{}, err
	}
	byWebhook, err := h.env.Parts.Services.Counted(ctx, "notifyd-1", `notifyd_webhooks_total{result="found"}`)
	if err != nil {
		return faults.Witness{}, err
	}
	listed, err := h.env.Parts.Services.Counted(ctx, "notifyd-1", `notifyd_reconciled_total{result="found"}`)
	if err != nil {
		return faults.Witness{}, err
	}
	if byWebhook == 0 || listed == 0 {
		return faults.Witness{}, fmt.Errorf("of the UNKNOWN emails %v were settled by a webhook, %v by the list: each must happen", byWebhook, listed)
	}
	if lost == 0 || accepted == 0 || refused == 0 {
		return faults.Witness{}, fmt.Errorf("of the webhooks %d were lost, %d accepted, %d refused as forged: each must happen", lost, accepted, refused)
	}
	return faults.Witness{
		Text: fmt.Sprintf("%d webhooks were lost, %d accepted, %d refused as forged; UNKNOWN emails settled by a webhook %v, by the list %v; %d emails bounced",
			lost, accepted, refused, byWebhook, listed, len(h.back)),
		Count: lost, Keys: keys,
	}, nil
}

// lie sends unsigned webhooks that report bounces of delivered emails.
func (h *hooking) lie(ctx context.Context) error {
	sent := h.server.Deliveries()
	for _, d := range sent[:min(bouncingEmails, len(sent))] {
		body := fmt.Sprintf(`{"type":"email.bounced","created_at":%q,"data":{"email_id":%q}}`, time.Now().Format(time.RFC3339), d.EmailID)
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, d.URL, strings.NewReader(body))
		if err != nil {
			return fmt.Errorf("webhook without a signature: %w", err)
		}
		req.Close = true
		wait := overdue.Begin(overdue.Response)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return wait.Ended(ctx, fmt.Errorf("webhook without a signature: %w", err))
		}
		_ = resp.Body.Close() // nothing of it is read
		if resp.StatusCode != http.StatusUnauthorized {
			h.env.Findings.Breach(scenariocheck.BouncesAreReported, d.Key, "a webhook without any signature got "+resp.Status)
		}
	}
	return nil
}

// ReportBound is how long the booking service may take to report the last emails.
const ReportBound = 30 * time.Second

// awaitReported waits until the booking service reports each bounce, at most ReportBound. A bounce that is
// never reported is a finding, not an error.
func (h *hooking) awaitReported(ctx context.Context) ([]string, error) {
	began, deadline := evidence.Now(), time.Now().Add(ReportBound)
	keys := make([]string, len(h.back))
	for i, b := range h.back {
		keys[i] = h.env.Target.Key(b.ID, 1)
		for {
			status, err := h.env.Parts.Customer.ReportedStatus(ctx, b.ID)
			if err != nil {
				return nil, fmt.Errorf("reported status of the email of %s: %w", b.Recipient, err)
			}
			if status == scenariocheck.Bounced {
				break
			}
			if time.Now().After(deadline) {
				h.env.Missed(MissedLimit{
					From: began, To: evidence.Now(), Invariant: scenariocheck.BouncesAreReported, Key: keys[i],
					Text: fmt.Sprintf("it bounced, and %s later the booking service still reports %q", ReportBound, status),
				})
				break
			}
			if !sleep.For(ctx, 100*time.Millisecond) {
				return nil, ctx.Err()
			}
		}
	}
	return keys, nil
}
