// Package resendhook receives the mail provider's webhooks. They show whether an UNKNOWN
// email was sent, and whether an email bounced (A2-14).
//
//	email.sent, delivered, delivery_delayed     the provider has a copy: an email that is UNKNOWN, or
//	                                            waits after an unresolved attempt, becomes SENT
//	email.bounced, failed, suppressed           the same, EmailBounced is published, and the
//	                                            reason is kept in table provider_reports
//	email.failed, because of the account        also [Config.AccountFailed]
//	email.complained                            the same without EmailBounced: it arrived
//	contact.updated, if unsubscribed            the address is suppressed
//	any other event                             nothing
//
// Package feedback decides, as for every provider, which reports also suppress the address.
//
// What it guarantees:
//
//   - Only the provider is accepted: each request carries a signature over
//     its id, its time and its body (Svix; https://docs.svix.com/receiving/verifying-payloads/how-manual),
//     and one that is older or newer than five minutes is refused.
//   - A request is answered with 2xx only when what it says is durable. The
//     provider repeats every other one; that is also how an event is postponed
//     that comes before the outcome of the attempt is known.
//   - Duplicates and any order are harmless: SENT is final, and a bounce is one
//     event and one report however often it arrives. A repeat does not bring back a lifted suppression.
//   - An event about another recipient changes nothing. Resend posts the events of a whole
//     account, where another installation may use the same keys.
//   - Absence is never concluded: an event that did not come proves nothing.
//
// It must not send emails, and must not import a mail client.
package resendhook

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/contract/address"
	"mailproof/system/delivery"
	"mailproof/system/delivery/copies"
	"mailproof/system/outcome/feedback"
	"mailproof/system/platform/logging"
)

// Tolerance is how far a request's time may be from this machine's, as Svix
// recommends it.
const Tolerance = 5 * time.Minute

// Store is what the handler needs of the row store.
type Store interface {
	ByKey(ctx context.Context, key string) (delivery.Row, error)
	Found(ctx context.Context, id uuid.UUID, providerID string) (delivery.Outcome, error)
	AcceptedLate(ctx context.Context, id uuid.UUID, providerID string) (delivery.Outcome, error)
	Bounced(ctx context.Context, key string) error
	Reported(ctx context.Context, key string) error
}

// ReportStore stores the provider's reports: see [Reports.Write].
type ReportStore interface {
	Write(ctx context.Context, mail uuid.UUID, r Report) (bool, error)
}

// Result of one request.
type Result string

// The results, labels of the metric.
const (
	Found   Result = "found"    // an email that was UNKNOWN is SENT
	Known   Result = "known"    // it was SENT already
	Bounced Result = "bounced"  // EmailBounced is published, if the email belongs to a booking
	NotYet  Result = "not-yet"  // its attempt has not ended: the provider shall repeat it
	Ignored Result = "ignored"  // no email of ours, or an event that says nothing
	Refused Result = "refused"  // not signed by the provider, or too old
	Failing Result = "failed"   // the database is unavailable: the provider shall repeat it
	Against Result = "conflict" // the provider has a copy of an email that ended unsent

	unreadable Result = "unreadable" // signed, but no event
)

func Results() []string {
	var out []string
	for _, r := range []Result{Found, Known, Bounced, NotYet, Ignored, Refused, Failing, Against} {
		out = append(out, string(r))
	}
	return out
}

// Counter counts requests by result, and reports by lane and event: each report
// once.
type Counter interface {
	Webhook(result string)
	ProviderReport(lane, event string)
}

type Config struct {
	// Secret is the webhook's signing secret, whsec_ and base64. During a rotation it is NEW,OLD.
	Secret  string
	Store   Store
	Reports ReportStore
	// Suppressions may be nil: no address is suppressed.
	Suppressions Suppressor
	// AccountFailed, if set, learns that the provider has given up a SENT email because of the account. It may be called
	// again for the same email. After an error, the provider repeats the webhook.
	AccountFailed func(ctx context.Context, row delivery.Row, reason string) error
	// KeyOf reads the key from the tag that the emails carry; Tag is its name.
	Tag   string
	KeyOf func(tag string) (key string, ok bool)
	Count Counter
	Log   *slog.Logger
	// Now is the time of day; default time.Now.
	Now func() time.Time
	// Timeout bounds the statements of one request.
	Timeout time.Duration
	// Retention is how long a finished row is kept. An acceptance counts although it is dated up to five minutes before its
	// row, or half the retention if that is less.
	Retention time.Duration
}

// Handler answers the provider's requests.
type Handler struct {
	cfg     Config
	secrets [][]byte
}

var _ http.Handler = (*Handler)(nil)

func New(cfg Config) (*Handler, error) {
	var secrets [][]byte
	for text := range strings.SplitSeq(cfg.Secret, ",") {
		secret, err := ParseSecret(text)
		if err != nil {
			return nil, err
		}
		secrets = append(secrets, secret)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Handler{cfg, secrets}, nil
}

// ParseSecret reads a signing secret. Its error does not quote it.
func ParseSecret(s string) ([]byte, error) {
	text, ok := strings.CutPrefix(s, "whsec_")
	secret, err := base64.StdEncoding.DecodeString(text)
	if !ok || err != nil || len(secret) < 16 {
		return nil, errors.New("must be whsec_ and the base64 of at least 16 bytes")
	}
	return secret, nil
}

// ServeHTTP answers one event.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		h.done(w, Refused, http.StatusBadRequest, "the request was not read", slog.Any("error", err))
		return
	}
	if err := h.verify(r.Header, body); err != nil {
		h.done(w, Refused, http.StatusUnauthorized, "webhook refused", slog.Any("error", err))
		return
	}
	var e event
	if err := json.Unmarshal(body, &e); err != nil {
		// Signed and not readable: a repetition would not change it.
		h.done(w, unreadable, http.StatusOK, "malformed webhook ignored", slog.Any("error", err))
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), h.cfg.Timeout)
	defer cancel()
	h.handleEvent(ctx, w, e)
}

// event is the part of a webhook's body that counts here.
type event struct {
	Type      string `json:"type"`
	CreatedAt any    `json:"created_at"`
	Data      struct {
		EmailID string `json:"email_id"`
		Tags    tags   `json:"tags"`
		// To may have any form: see [event.mailboxes].
		To json.RawMessage `json:"to"`
		// One of them in an event of that type.
		Bounce     reason `json:"bounce"`
		Failed     reason `json:"failed"`
		Suppressed reason `json:"suppressed"`
		// Of a contact.
		ContactID    string `json:"id"`
		Email        string `json:"email"`
		UpdatedAt    string `json:"updated_at"`
		Unsubscribed bool   `json:"unsubscribed"`
	} `json:"data"`
}

// reason that the provider gives, with the fields that it has for any type.
type reason struct {
	Type       string   `json:"type"`
	SubType    string   `json:"subType"`
	Reason     string   `json:"reason"`
	Message    string   `json:"message"`
	Diagnostic []string `json:"diagnosticCode"`
}

func (r reason) String() string {
	words := append([]string{r.Type, r.SubType, r.Reason, r.Message}, r.Diagnostic...)
	return strings.Join(slices.DeleteFunc(words, func(s string) bool { return s == "" }), ", ")
}

// reason of the event; at most one of the three is there.
func (e event) reason() string {
	return e.Data.Bounce.String() + e.Data.Failed.String() + e.Data.Suppressed.String()
}

// tags are an object of names and values, or a list of both as in the API.
type tags map[string]string

func (t *tags) UnmarshalJSON(b []byte) error {
	var list []struct{ Name, Value string }
	if err := json.Unmarshal(b, &list); err == nil {
		*t = tags{}
		for _, x := range list {
			(*t)[x.Name] = x.Value
		}
		return nil
	}
	var m map[string]string
	err := json.Unmarshal(b, &m)
	*t = m
	return err
}

// meaning of an event beyond that the provider has a copy.
type meaning struct {
	// reported under this name; empty: nothing more is to be known.
	reported string
	// returned: the recipient did not get the email.
	returned bool
}

// meanings of the events (https://resend.com/docs/webhooks/event-types). failed
// comes when the provider gives up an email that it took, suppressed when it did
// not try since the address is on the account's list.
var meanings = map[string]meaning{
	"email.sent": {}, "email.delivered": {}, "email.delivery_delayed": {},
	"email.bounced": {"bounced", true}, "email.failed": {"failed", true}, "email.suppressed": {"suppressed", true},
	"email.complained": {"complained", false},
}

// Events lists what a report may be about.
func Events() []string {
	var out []string
	for _, m := range meanings {
		if m.reported != "" {
			out = append(out, m.reported)
		}
	}
	slices.Sort(out)
	return out
}

func (h *Handler) handleEvent(ctx context.Context, w http.ResponseWriter, e event) {
	if e.Type == "contact.updated" && e.Data.Unsubscribed {
		h.handleUnsubscribe(ctx, w, e)
		return
	}
	key, tagged := h.cfg.KeyOf(e.Data.Tags[h.cfg.Tag])
	means, relevant := meanings[e.Type]
	at := []any{logging.DedupeKey, key, logging.ProviderID, e.Data.EmailID, "type", e.Type}
	if !tagged || !relevant || e.Data.EmailID == "" {
		h.done(w, Ignored, http.StatusOK, "webhook ignored: unknown email or event type", at...)
		return
	}
	row, res, err := h.apply(ctx, key, e)
	isReply := false
	if err == nil {
		isReply, err = h.isAutomaticReply(ctx, row, e)
	}
	if err == nil && !isReply && means.reported != "" && (res == Found || res == Known) {
		if err = h.report(ctx, row, means, e); err == nil && means.returned {
			res = Bounced
		}
	}
	isArrival := e.Type == "email.delivered" && (res == Found || res == Known && row.Type != contract.Marketing)
	if isArrival {
		err = h.recordCopy(ctx, row, means, e)
	}
	switch {
	case err != nil:
		h.done(w, Failing, http.StatusServiceUnavailable, "webhook not recorded, the provider will repeat it", append(at, "error", err)...)
	case res == Ignored:
		h.done(w, res, http.StatusOK, "webhook changes no email: none has this key and recipient", at...)
	case res == NotYet:
		h.done(w, res, http.StatusServiceUnavailable, "webhook comes before the attempt has ended", at...)
	default:
		h.done(w, res, http.StatusOK, "webhook accepted", at...)
	}
}

// report stores a report about a SENT email, and writes the event of a bounce. It may be repeated.
func (h *Handler) report(ctx context.Context, row delivery.Row, means meaning, e event) error {
	// First, so that the email has its next sending before anybody hears that this one has failed.
	if e.isAboutAccount() && h.cfg.AccountFailed != nil {
		if err := h.cfg.AccountFailed(ctx, row, e.reason()); err != nil {
			return err
		}
	}
	if means.returned {
		if err := h.recordCopy(ctx, row, means, e); err != nil {
			return err
		}
		if err := h.cfg.Store.Bounced(ctx, row.DedupeKey); err != nil {
			return err
		}
	}
	fresh, err := h.cfg.Reports.Write(ctx, row.ID, Report{Event: means.reported, ProviderID: e.Data.EmailID, Reason: e.reason()})
	if err == nil && fresh {
		h.cfg.Count.ProviderReport(row.Type.Lane(), means.reported)
	}
	return err
}

// recordCopy stores that one copy of the email was delivered or returned, and publishes what follows from that.
func (h *Handler) recordCopy(ctx context.Context, row delivery.Row, means meaning, e event) error {
	// Store and ReportStore are released, and cannot get a method.
	reports, ok := h.cfg.Reports.(Reports)
	if !ok {
		return nil
	}
	reported := e.copyOf(row)
	if means.returned {
		if err := copies.WriteBounce(ctx, reports.DB, reported); err != nil {
			return err
		}
	} else if withBounce, err := copies.WriteDeliveries(ctx, reports.DB, reported); err != nil || len(withBounce) == 0 {
		return err
	}
	return h.cfg.Store.Reported(ctx, row.DedupeKey)
}

// apply suppresses the address and settles the row, unless the event is about somebody else.
func (h *Handler) apply(ctx context.Context, key string, e event) (delivery.Row, Result, error) {
	row, err := h.cfg.Store.ByKey(ctx, key)
	hasNoRow := errors.Is(err, delivery.ErrNoRow)
	if err != nil && !hasNoRow {
		return row, Failing, err
	}
	if address.AreOthers(e.mailboxes(), row.Recipient) {
		return row, Ignored, nil
	}
	isAcceptance := e.Type == "email.sent" || e.Type == "email.delivery_delayed"
	if isAcceptance && feedback.MayPredate(e.CreatedAt, row.CreatedAt, h.cfg.Retention) {
		h.cfg.Log.Warn(feedback.IgnoredForItsDate, logging.DedupeKey, key, "date", e.CreatedAt, "created_at", row.CreatedAt)
		return row, Ignored, nil
	}
	// First, and whatever the state of the row: a complaint may come after it was deleted.
	if err := h.suppress(ctx, e.Data.EmailID, e.kind(row.Recipient).Suppress, key, e.recipient()); err != nil {
		return row, Failing, err
	}
	if hasNoRow {
		return row, Ignored, nil
	}
	return h.settle(ctx, row, e.Data.EmailID)
}

// settle makes a row SENT whose copy the provider has.
func (h *Handler) settle(ctx context.Context, row delivery.Row, providerID string) (delivery.Row, Result, error) {
	if row.Status == delivery.Unknown {
		out, err := h.cfg.Store.Found(ctx, row.ID, providerID)
		if err != nil {
			return row, Failing, err
		}
		if out.Applied {
			return out.Row, Found, nil
		}
		row = out.Row
	}
	if row.Status.Waiting() && row.Unresolved > 0 {
		out, err := h.cfg.Store.AcceptedLate(ctx, row.ID, providerID)
		if err != nil {
			return row, Failing, err
		}
		if out.Applied {
			return out.Row, Found, nil
		}
		row = out.Row
	}
	switch row.Status {
	case delivery.Sent:
		return row, Known, nil
	case delivery.Dead, delivery.Cancelled, delivery.Expired:
		return row, Against, nil
	default:
		// A worker has it, or it waits for one: the outcome of the attempt that made
		// this copy is not recorded yet.
		return row, NotYet, nil
	}
}

// verify checks signature and time. A header may carry several signatures, separated by spaces, for
// the old and the new secret.
func (h *Handler) verify(head http.Header, body []byte) error {
	id, at, signatures := head.Get("svix-id"), head.Get("svix-timestamp"), head.Get("svix-signature")
	if id == "" || at == "" || signatures == "" {
		return errors.New("it is not signed")
	}
	seconds, err := strconv.ParseInt(at, 10, 64)
	if err != nil {
		return errors.New("its time is no number")
	}
	signed := false
	for _, secret := range h.secrets {
		mac := hmac.New(sha256.New, secret)
		_, _ = fmt.Fprintf(mac, "%s.%s.", id, at)
		_, _ = mac.Write(body)
		want := mac.Sum(nil)
		for s := range strings.FieldsSeq(signatures) {
			version, text, _ := strings.Cut(s, ",")
			got, err := base64.StdEncoding.DecodeString(text)
			signed = signed || version == "v1" && err == nil && hmac.Equal(got, want)
		}
	}
	if !signed {
		return errors.New("its signature is not the provider's")
	}
	if off := h.cfg.Now().Sub(time.Unix(seconds, 0)).Abs(); off > Tolerance {
		return fmt.Errorf("it was signed %s away from now, more than %s", off.Round(time.Second), Tolerance)
	}
	return nil
}

func (h *Handler) done(w http.ResponseWriter, res Result, status int, text string, args ...any) {
	h.cfg.Count.Webhook(string(res))
	level := slog.LevelInfo
	if slices.Contains([]Result{Refused, Failing, Against, unreadable}, res) {
		level = slog.LevelWarn
	}
	h.cfg.Log.With(args...).Log(context.Background(), level, text, "result", string(res))
	w.WriteHeader(status)
}
