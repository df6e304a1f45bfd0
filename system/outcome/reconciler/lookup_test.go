package reconciler

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/provider"
)

// backlog is a store whose rows stay UNKNOWN, beside an endless list. Page n of the list has the email with the key n,
// from n hours before noon.
type backlog struct {
	rows
	unknown     []delivery.Row
	unreachable map[uuid.UUID]bool
	tick        time.Duration // passes with each row
	pages       atomic.Int32
	broken      bool
}

func (b *backlog) UnknownRows(context.Context, delivery.After, int) ([]delivery.Row, error) {
	return b.unknown, nil
}

func (b *backlog) Now(context.Context) (time.Time, error) {
	now := b.now
	b.now = now.Add(b.tick)
	return now, nil
}

func (b *backlog) Has(_ context.Context, row delivery.Row) (bool, error) {
	return b.unreachable[row.ID], nil
}

func (b *backlog) Add(_ context.Context, row delivery.Row) error {
	b.unreachable[row.ID] = true
	return nil
}

func (b *backlog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if id, ok := strings.CutPrefix(r.URL.Path, "/emails/"); ok {
		_, _ = fmt.Fprintf(w, `{"id":%q,"tags":[{"name":%q,"value":%q}]}`, id, provider.ResendTagKey, provider.ResendTag(id))
		return
	}
	b.pages.Add(1)
	if b.broken {
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	after, _ := strconv.Atoi(r.URL.Query().Get("after"))
	_, _ = fmt.Fprintf(w, `{"has_more":true,"data":[{"id":"%d","to":["to-%[1]d@x.test"],"created_at":%q}]}`, after+1, hoursAgo(after+1).Format(time.RFC3339))
}

func hoursAgo(n int) time.Time { return noon.Add(-time.Duration(n) * time.Hour) }

func (b *backlog) add(t contract.MailType, key string, hours int) {
	row := claimedAt(hoursAgo(hours), key, "to-"+key+"@x.test")
	row.Type = t
	b.unknown = append(b.unknown, row)
}

func (b *backlog) start(t *testing.T) *Reconciler {
	t.Helper()
	srv := httptest.NewServer(b)
	t.Cleanup(srv.Close)
	b.now = noon
	b.unreachable = map[uuid.UUID]bool{}
	r := b.reconciler()
	r.cfg.Store = b
	r.cfg.Unreachable = b
	r.cfg.Provider = listOf(t, srv.URL)
	r.cfg.Batch = 100
	r.cfg.Idempotent = func(t contract.MailType) bool { return t == contract.Urgent }
	return r
}

func TestARoundReadsTheListOnceAndGivesUpWhatIsOutOfReach(t *testing.T) {
	t.Parallel()
	b := &backlog{}
	b.add(contract.Marketing, "60", 60)
	b.add(contract.Urgent, "70", 70)
	b.add(contract.Marketing, "missing", 20)
	b.add(contract.Marketing, "30", 30)
	b.add(contract.TicketConfirmation, "3", 80) // only its last attempt is within reach
	r := b.start(t)
	tally, err := r.Round(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, Tally{Found: 2, Absent: 1, Open: 1, Asked: 1}, tally)
	require.EqualValues(t, 50, b.pages.Swap(0))

	b.unknown = b.unknown[:2]
	tally, err = r.Round(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, Tally{Open: 1, Asked: 1}, tally)
	require.Zero(t, b.pages.Load())
}

// A copy may have come into the list after its first page was read.
func TestAReadingProvesNothingAboutTheTimeAfterItBegan(t *testing.T) {
	t.Parallel()
	b := &backlog{tick: time.Hour}
	b.add(contract.Marketing, "1", 1)
	b.add(contract.Marketing, "late", 0)
	b.add(contract.Marketing, "retried", 60)
	b.unknown[2].ChangedAt = noon.Add(time.Minute)
	tally, err := b.start(t).Round(t.Context(), nil)
	require.NoError(t, err)
	require.Equal(t, Tally{Found: 1, Open: 2}, tally)
	require.Empty(t, b.unreachable)
}

func TestAListThatFailsIsAskedOnceAndGivesNothingUp(t *testing.T) {
	t.Parallel()
	b := &backlog{broken: true}
	b.add(contract.TicketConfirmation, "1", 1)
	b.add(contract.Marketing, "60", 60)
	tally, err := b.start(t).Round(t.Context(), nil)
	require.ErrorContains(t, err, "500")
	require.Equal(t, Tally{Failing: 2}, tally)
	require.EqualValues(t, 1, b.pages.Load())
	require.Empty(t, b.unreachable)
}
