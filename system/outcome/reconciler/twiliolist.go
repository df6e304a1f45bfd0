package reconciler

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"mailproof/system/delivery"
)

// TwilioList looks an SMS up in Twilio's list of messages. The list has no key of ours, so an entry is
// known only by its number, its text and its time. Another row may have the same three: see [compare].
//
// It reads every message to the number, because the list is sorted and filtered by the time of
// sending, which a queued message does not have yet.
type TwilioList struct {
	cfg    TwilioListConfig
	client *http.Client
}

// SMSRows is what a [TwilioList] needs of the row store.
type SMSRows interface {
	Now(ctx context.Context) (time.Time, error)
	SMSTo(ctx context.Context, number string, since, until time.Time, limit int) ([]delivery.Row, error)
}

// TwilioListConfig of a list.
type TwilioListConfig struct {
	URL                      string // of Messages.json
	Authorization, UserAgent string
	Rows                     SMSRows
	Bounds                   Bounds
	// Retention is how long finished rows are kept. Without them, an older entry may be any row's.
	Retention time.Duration
	// Wrap, which may be nil, gets between the list and the network.
	Wrap func(http.RoundTripper) http.RoundTripper
}

const (
	twilioSkew  = time.Minute // how much Twilio's clock may differ
	twilioPages = 50          // of 1,000 messages, for one look
	twilioPage  = 16 << 20    // bytes
	// twilioKeeps is how long Twilio promises to keep the text of a message.
	twilioKeeps = 30 * 24 * time.Hour
	mostSMSRows = 1000
)

var _ Log = (*TwilioList)(nil)

// NewTwilioList makes a reader of the list. It makes ten requests a second at most.
func NewTwilioList(cfg TwilioListConfig) *TwilioList {
	return &TwilioList{cfg, wrapped(logClient(100*time.Millisecond), cfg.Wrap)}
}

// Close ends kept connections.
func (l *TwilioList) Close() { l.client.CloseIdleConnections() }

// span is a time in which Twilio may have made a message.
type span struct{ from, until time.Time }

// Lookup implements [Log].
func (l *TwilioList) Lookup(ctx context.Context, row delivery.Row) (Page, error) {
	now, err := l.cfg.Rows.Now(ctx)
	if err != nil || row.FirstClaimedAt == nil {
		return Page{}, err
	}
	if !strings.HasPrefix(row.Recipient, "+") {
		return Page{Doubt: "the row has no number to look for"}, nil
	}
	lastCopy := l.cfg.Bounds.after(row.ChangedAt)
	during := span{row.FirstClaimedAt.Add(-twilioSkew), lastCopy.Add(twilioSkew)}
	// A row that last changed before this has no message in the span.
	since := during.from.Add(-during.until.Sub(row.ChangedAt))
	if now.Sub(since) > min(l.cfg.Retention, twilioKeeps) {
		return Page{Doubt: "it is too old: the rows or the texts of other SMS to the number may be deleted"}, nil
	}
	listed, err := l.read(ctx, url.Values{"To": {row.Recipient}}, during)
	if err != nil {
		return Page{}, err
	}
	// After the list, so that each listed message of ours has its row.
	rows, err := l.cfg.Rows.SMSTo(ctx, row.Recipient, since, during.until.Add(twilioSkew), mostSMSRows)
	if err != nil {
		return Page{}, err
	}
	own := slices.IndexFunc(rows, func(r delivery.Row) bool { return r.ID == row.ID && r.Token == row.Token })
	if own < 0 || len(rows) == mostSMSRows {
		return Page{Doubt: "the row has changed, or too many SMS went to the number"}, nil
	}
	row = rows[own]
	page := compare(row, slices.Delete(rows, own, own+1), listed)
	if len(page.Lines) > 0 || page.Doubt != "" {
		return page, nil
	}
	if !now.After(lastCopy) {
		return Page{Doubt: "a copy may still come until " + lastCopy.UTC().Format(time.RFC3339)}, nil
	}
	return l.underAnotherNumber(ctx, row, during)
}

// underAnotherNumber is the last step of a proof of absence. Twilio corrects some numbers (+44 0…, +52 1…), and
// an account may hide their last digits. The search by number then misses the message.
func (l *TwilioList) underAnotherNumber(ctx context.Context, row delivery.Row, during span) (Page, error) {
	const layout = "2006-01-02T15:04:05Z"
	listed, err := l.read(ctx, url.Values{"DateSent>": {during.from.UTC().Format(layout)}, "DateSent<": {during.until.UTC().Format(layout)}}, during)
	if err != nil {
		return Page{}, err
	}
	text, ending := string(row.Rendered), row.Recipient[max(0, len(row.Recipient)-7):]
	for _, m := range listed {
		if m.To != row.Recipient && (strings.HasSuffix(m.To, ending) || strings.ContainsAny(m.To, "X*")) && text != "" && m.mayBe(text) {
			return Page{Doubt: "message " + m.SID + " may be this one, under a corrected or hidden number"}, nil
		}
	}
	return Page{Reach: everReaches}, nil
}

// read returns the messages of a query that the account made during a span.
func (l *TwilioList) read(ctx context.Context, query url.Values, during span) (found []twilioMessage, err error) {
	query.Set("PageSize", "1000")
	next, seen := query.Encode(), map[string]bool{}
	header := http.Header{"Authorization": {l.cfg.Authorization}, "User-Agent": {l.cfg.UserAgent}}
	for range twilioPages {
		var page struct {
			Messages []twilioMessage `json:"messages"`
			Next     string          `json:"next_page_uri"`
		}
		if err := getJSON(ctx, l.client, l.cfg.URL+"?"+next, header, twilioPage, &page); err != nil {
			return nil, err
		}
		if page.Messages == nil {
			return nil, errors.New("the response is no list of messages")
		}
		for _, m := range page.Messages {
			at, err := time.Parse(time.RFC1123Z, m.Created)
			if err != nil || m.SID == "" {
				return nil, errors.New("a message of the list has no sid or no time")
			}
			if !seen[m.SID] && m.Direction != "inbound" && !at.Before(during.from) && !at.After(during.until) {
				found, seen[m.SID] = append(found, m), true
			}
		}
		if page.Next == "" {
			return found, nil
		}
		// Only its query is used: the login goes to no other address.
		_, next, _ = strings.Cut(page.Next, "?")
	}
	return nil, fmt.Errorf("the list has more than %d pages", twilioPages)
}
