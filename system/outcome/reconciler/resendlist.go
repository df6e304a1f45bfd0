package reconciler

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"time"

	"mailproof/system/delivery"
)

// ResendList looks an email up in the list of emails that Resend keeps: GET /emails
// gives the newest first, in pages and without tags; each that went to the row's
// recipient is then fetched, because its tag is the row's key.
//
// The list proves a copy by showing it. It proves absence only when it was read
// back past the first claim, by Skew for clocks that differ: the answer is then
// complete over the whole time in which a copy could have come, up to now. Its end
// proves absence for a day only, because Resend removes old emails from it. A page or an
// email of the recipient that cannot be read, and more than MaxPages pages, are errors and
// prove nothing. An email to the recipient without a tag forbids a proof of absence, but the
// search for a copy goes on.
//
// The rows of a [Reconciler.Round] share one reading of the list.
//
// It reads with the key that sends, so that both see the same account.
type ResendList struct {
	cfg    ResendListConfig
	client *http.Client
}

// ResendListConfig of a list.
type ResendListConfig struct {
	URL, APIKey, UserAgent string
	// Tag is the name of the tag that carries the key, ValueOf its value.
	Tag     string
	ValueOf func(dedupeKey string) string
	// Skew is how much the provider's clock may differ; default 1 minute.
	Skew time.Duration
	// MaxPages of 100 emails for one reading; default 50.
	MaxPages int
	// Interval between two requests; default 1 second. They count against the team's rate limit,
	// as its emails do.
	Interval time.Duration
	// Wrap, which may be nil, gets between the list and the network. It sees each request that is made.
	Wrap func(http.RoundTripper) http.RoundTripper
}

var _ Log = (*ResendList)(nil)

// NewResendList makes a reader of the list.
func NewResendList(cfg ResendListConfig) *ResendList {
	cfg.Skew = cmp.Or(cfg.Skew, time.Minute)
	cfg.MaxPages = cmp.Or(cfg.MaxPages, 50)
	cfg.Interval = cmp.Or(cfg.Interval, time.Second)
	return &ResendList{cfg, wrapped(logClient(cfg.Interval), cfg.Wrap)}
}

// Close ends kept connections.
func (l *ResendList) Close() { l.client.CloseIdleConnections() }

// everReaches is the Reach of a list that was read back past the first claim.
const everReaches = 100 * 365 * 24 * time.Hour

// endReaches is how far back a list is complete that was read to its end: Resend keeps
// emails for at least a day.
const endReaches = 23 * time.Hour

type resendPage struct {
	HasMore *bool        `json:"has_more"`
	Data    []resendMail `json:"data"`
}

type resendMail struct {
	ID        string   `json:"id"`
	To        []string `json:"to"`
	CreatedAt string   `json:"created_at"`
	LastEvent string   `json:"last_event"`
	Tags      []struct {
		Name  string `json:"name"`
		Value string `json:"value"`
	} `json:"tags"`
}

// Lookup reads the list back to the row's first claim; ctx bounds it.
func (l *ResendList) Lookup(ctx context.Context, row delivery.Row) (Page, error) {
	return l.newReading().Lookup(ctx, row)
}

// returned is the last event, if it says that the email did not reach its recipient.
func (m resendMail) returned() string {
	switch m.LastEvent {
	case "bounced", "failed", "suppressed":
		return m.LastEvent
	default:
		return ""
	}
}

func (l *ResendList) get(ctx context.Context, path string, into any) error {
	header := http.Header{"Authorization": {"Bearer " + l.cfg.APIKey}, "User-Agent": {l.cfg.UserAgent}}
	return getJSON(ctx, l.client, strings.TrimSuffix(l.cfg.URL, "/")+path, header, maxPage, into)
}

// resendTime reads a time as the API writes it.
func resendTime(s string) (time.Time, error) {
	t, err := time.Parse("2006-01-02 15:04:05.999999Z07", s)
	if err != nil {
		t, err = time.Parse(time.RFC3339, s)
	}
	return t, err
}
