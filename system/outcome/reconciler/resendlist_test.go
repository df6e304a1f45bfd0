package reconciler

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/resendapi"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/provider"
)

func listOf(t *testing.T, url string) *ResendList {
	t.Helper()
	l := NewResendList(ResendListConfig{URL: url, APIKey: "re_1", UserAgent: "test", Tag: provider.ResendTagKey, ValueOf: provider.ResendTag, Interval: time.Microsecond})
	t.Cleanup(l.Close)
	return l
}

func postMail(t *testing.T, api *resendapi.Server, key, to string) {
	t.Helper()
	body := fmt.Sprintf(`{"from":"a@shop.test","to":[%q],"subject":"s","text":"t","tags":[{"name":%q,"value":%q}]}`, to, provider.ResendTagKey, provider.ResendTag(key))
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, api.URL+"/emails", strings.NewReader(body))
	require.NoError(t, err)
	req.Header.Set("Authorization", "Bearer re_1")
	req.Header.Set("User-Agent", "test")
	req.Header.Set("Idempotency-Key", key)
	res, err := http.DefaultClient.Do(req)
	if err == nil {
		_ = res.Body.Close()
	}
}

func claimedAt(at time.Time, key, to string) delivery.Row {
	return delivery.Row{
		ID: uuid.New(), DedupeKey: key, Recipient: to, Type: contract.TicketConfirmation, Status: delivery.Unknown,
		Token: 1, Attempts: 1, FirstClaimedAt: &at, ChangedAt: at.Add(time.Second),
	}
}

// TestListShowsWhatTheProviderHas: over several pages, for an email whose answer
// was lost, for one whose request never arrived, and for one that only its
// recipient has in common with another.
func TestListShowsWhatTheProviderHas(t *testing.T) {
	t.Parallel()
	api := resendapi.NewServer(t,
		resendapi.On(resendapi.StageStored, resendapi.Drop).To("kept@*"),
		resendapi.On(resendapi.StageRequest, resendapi.Drop).To("lost@*"))
	claimed := time.Now()
	postMail(t, api, "ticket:kept", "kept@x.test")
	postMail(t, api, "ticket:lost", "lost@x.test")
	postMail(t, api, "ticket:other", "Twice@x.test")
	postMail(t, api, "ticket:idn", "anna@xn--bcher-kva.test")
	postMail(t, api, "ticket:shared", "joanna@x.test")
	for i := range 250 {
		postMail(t, api, fmt.Sprint("filler:", i), fmt.Sprintf("c%d@x.test", i))
	}
	l := listOf(t, api.URL)
	early := claimed.Add(bounds.Lease + bounds.Session)
	late := early.Add(bounds.Processing + 2*time.Second)
	for name, c := range map[string]struct {
		row  delivery.Row
		now  time.Time
		want Result
	}{
		"kept, the answer lost":         {claimedAt(claimed, "ticket:kept", "kept@x.test"), early, Found},
		"never arrived":                 {claimedAt(claimed, "ticket:lost", "lost@x.test"), late, Absent},
		"never arrived, it may still":   {claimedAt(claimed, "ticket:lost", "lost@x.test"), early, Open},
		"another email to the same one": {claimedAt(claimed, "ticket:twice", "twice@x.test"), late, Absent},
		"its key, to another recipient": {claimedAt(claimed, "ticket:shared", "anna@x.test"), late, Absent},
		"its own, written otherwise":    {claimedAt(claimed, "ticket:other", "twice@X.test"), early, Found},
		"its own, as punycode":          {claimedAt(claimed, "ticket:idn", "Anna@Bücher.test"), late, Found},
	} {
		page, err := l.Lookup(t.Context(), c.row)
		require.NoError(t, err, name)
		got := evaluate(c.row, page, c.now, bounds)
		require.Equal(t, c.want, got.result, "%s: %s", name, got.why)
		if c.want == Found {
			require.NotEmpty(t, got.providerID)
		}
	}
}

func TestListThatIsNotWholeProvesNothing(t *testing.T) {
	t.Parallel()
	now := time.Now()
	row := claimedAt(now, "ticket:1", "ann@x.test")
	entry := func(id, to string, at time.Time) string {
		return fmt.Sprintf(`{"id":%q,"to":[%q],"created_at":%q}`, id, to, at.UTC().Format("2006-01-02 15:04:05.000000-07"))
	}
	page := func(more string, mails ...string) string {
		return `{"object":"list","has_more":` + more + `,"data":[` + strings.Join(mails, ",") + `]}`
	}
	for name, c := range map[string]struct {
		list, whole string
		reach       bool
	}{
		"empty, to its end":               {list: page("false"), reach: true},
		"past the first claim":            {list: page("true", entry("1", "x@x.test", now.Add(-time.Hour))), reach: true},
		"within the skew":                 {list: page("true", entry("1", "x@x.test", now.Add(-30*time.Second)))},
		"goes on with nothing":            {list: page("true")},
		"does not say":                    {list: `{"data":[]}`},
		"no time":                         {list: page("false", `{"id":"1","to":["x@x.test"],"created_at":"yesterday"}`)},
		"no id":                           {list: page("false", entry("", "x@x.test", now))},
		"no JSON":                         {list: "<html>"},
		"its email cannot be read":        {list: page("false", entry("1", "ann@x.test", now)), whole: "-"},
		"its email is another":            {list: page("false", entry("1", "ann@x.test", now)), whole: `{"id":"2"}`},
		"its email has another's tag":     {list: page("false", entry("1", "ann@x.test", now)), whole: `{"id":"1","tags":[{"name":"dedupe","value":"x"}]}`, reach: true},
		"its email has no such tag":       {list: page("false", entry("1", "ann@x.test", now)), whole: `{"id":"1","tags":[{"name":"other","value":"x"}]}`},
		"its email does not tell tags":    {list: page("false", entry("1", "ann@x.test", now)), whole: `{"id":"1"}`},
		"does not say to whom":            {list: page("false", `{"id":"1","created_at":"`+now.UTC().Format(time.RFC3339)+`"}`), whole: "-"},
		"an email to somebody else's son": {list: page("false", entry("1", "Ann <ANN@x.test>", now)), whole: "-"},
	} {
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path == "/emails":
				fmt.Fprint(w, c.list)
			case c.whole == "-":
				w.WriteHeader(http.StatusInternalServerError)
			default:
				fmt.Fprint(w, c.whole)
			}
		}))
		p, err := listOf(t, srv.URL).Lookup(t.Context(), row)
		require.Equal(t, c.reach, err == nil && p.Reach > 0, "%s: %v", name, err)
		require.Empty(t, p.Lines, name)
		srv.Close()
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := listOf(t, "http://127.0.0.1:1").Lookup(ctx, row)
	require.Error(t, err)
	row.FirstClaimedAt = nil
	p, err := listOf(t, "http://127.0.0.1:1").Lookup(t.Context(), row)
	require.NoError(t, err)
	require.Zero(t, p.Reach)
}

// Resend removes old emails from its list: a copy of one may exist that is not listed any more.
func TestEndOfTheListProvesNothingAboutOldEmails(t *testing.T) {
	t.Parallel()
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"has_more":false,"data":[]}`)
	}))
	defer srv.Close()
	now := time.Now()
	for age, want := range map[time.Duration]Result{20 * time.Hour: Absent, 3 * 24 * time.Hour: Open} {
		row := claimedAt(now.Add(-age), "ticket:1", "ann@x.test")
		page, err := listOf(t, srv.URL).Lookup(t.Context(), row)
		require.NoError(t, err)
		require.Equal(t, want, evaluate(row, page, now, bounds).result, "first claimed %s ago", age)
	}
}

// 1,000 UNKNOWN emails must not use up the limit of requests that the tickets need.
func TestProviderIsAskedSlowlyAndNotWhileItRefuses(t *testing.T) {
	t.Parallel()
	var asked atomic.Int32
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked.Add(1) == 4 {
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		_, _ = fmt.Fprintf(w, `{"has_more":true,"data":[{"id":"1","to":["x@x.test"],"created_at":%q}]}`, noon.Format(time.RFC3339))
	}))
	defer srv.Close()
	l := NewResendList(ResendListConfig{URL: srv.URL, Interval: 50 * time.Millisecond, ValueOf: provider.ResendTag})
	defer l.Close()
	unknown := &many{rows: rows{now: noon}, left: 1000}
	r := unknown.reconciler()
	r.cfg.Store, r.cfg.Provider = unknown, l
	began := time.Now()
	_, err := r.Round(t.Context(), nil)
	require.ErrorIs(t, err, ErrAskedToWait)
	require.GreaterOrEqual(t, time.Since(began), 3*50*time.Millisecond)
	unknown.left = 1000
	_, err = r.Round(t.Context(), nil)
	require.ErrorIs(t, err, ErrAskedToWait)
	require.EqualValues(t, 4, asked.Load())
}

// many is a store of many UNKNOWN rows.
type many struct {
	rows
	left int
}

func (m *many) UnknownRows(context.Context, delivery.After, int) ([]delivery.Row, error) {
	if m.left == 0 {
		return nil, nil
	}
	m.left--
	return []delivery.Row{unknown(1)}, nil
}

func TestListedEmailThatWasNotDelivered(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for event, want := range map[string]string{"failed": "failed", "bounced": "bounced", "suppressed": "suppressed", "delivered": "", "": ""} {
		// A newer email without a tag went to the same customer.
		answers := map[string]string{
			"/emails": fmt.Sprintf(`{"has_more":false,"data":[{"id":"2","to":["ann@x.test"],"created_at":%[1]q,"last_event":"bounced"},
				{"id":"1","to":["ann@x.test"],"created_at":%[1]q,"last_event":%[2]q}]}`, now.Format(time.RFC3339), event),
			"/emails/2": `{"id":"2"}`,
			"/emails/1": fmt.Sprintf(`{"id":"1","tags":[{"name":%q,"value":%q}]}`, provider.ResendTagKey, provider.ResendTag("ticket:1")),
		}
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = fmt.Fprint(w, answers[r.URL.Path]) }))
		store, got := &rows{}, ""
		r := store.reconciler()
		r.cfg.Provider = listOf(t, srv.URL)
		r.cfg.Returned = func(_ context.Context, _ delivery.Row, id, event string) error {
			require.Equal(t, "1", id)
			got = event
			return nil
		}
		res, err := r.One(t.Context(), claimedAt(now, "ticket:1", "ann@x.test"))
		require.NoError(t, err)
		require.Equal(t, Found, res)
		require.Equal(t, want, got)
		srv.Close()
	}
}
