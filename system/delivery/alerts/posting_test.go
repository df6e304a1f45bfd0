package alerts

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
	"mailproof/internal/testwait"
	"mailproof/system/delivery"
	"mailproof/system/delivery/migrations"
)

var servers = teststack.Shared{Spec: infra.Spec{Postgres: true}, Migrate: func(ctx context.Context, url string) error {
	pool, err := pgxpool.New(ctx, url)
	if err != nil {
		return err
	}
	defer pool.Close()
	return migrations.Up(ctx, pool)
}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

// shop is a database and a webhook, which several processes share.
type shop struct {
	t  *testing.T
	db *pgxpool.Pool

	mu     sync.Mutex
	isDown bool
	// rejects may be nil.
	rejects func(post map[string]any) bool
	posts   []map[string]any
}

func newShop(t *testing.T) *shop {
	t.Parallel()
	db, err := pgxpool.New(t.Context(), servers.NewDatabase(t))
	require.NoError(t, err)
	t.Cleanup(db.Close)
	return &shop{t: t, db: db}
}

func (s *shop) RoundTrip(req *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isDown {
		return nil, errors.New("connection refused")
	}
	assert.True(s.t, req.Close, "the server may close a kept connection just before the next alert")
	var body map[string]any
	err := json.NewDecoder(req.Body).Decode(&body)
	if s.rejects != nil && s.rejects(body) {
		return &http.Response{StatusCode: http.StatusTooManyRequests, Body: http.NoBody}, err
	}
	s.posts = append(s.posts, body)
	return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody}, err
}

func (s *shop) process() *Raiser {
	r := New(delivery.New(s.db, delivery.Config{}).Incidents(), slog.New(slog.DiscardHandler), counts{}, "http://webhook.test")
	r.hook.client.Transport = s
	return r
}

func (s *shop) poster() *poster { return s.process().newPoster(s.db) }

func (s *shop) exec(sql string) {
	_, err := s.db.Exec(s.t.Context(), sql)
	require.NoError(s.t, err)
}

func (s *shop) count(where string) (n int) {
	require.NoError(s.t, s.db.QueryRow(s.t.Context(), `SELECT count(*) FROM alerts WHERE `+where).Scan(&n))
	return n
}

// postAll lets a new process post, as if every wait were over.
func (s *shop) postAll() {
	s.exec(`UPDATE alerts SET post_after = post_after - interval '1 day'`)
	require.NoError(s.t, s.poster().postDue(s.t.Context()))
}

func (s *shop) subjects() (all []string) {
	for _, post := range s.posts {
		all = append(all, post["subject"].(string))
	}
	return all
}

func TestAnotherProcessPostsAStoredAlertWholeAndMasked(t *testing.T) {
	s := newShop(t)
	_, err := s.process().RaiseIn(t.Context(), delivery.New(s.db, delivery.Config{}).Incidents(), dead) // its commit gets no answer
	require.NoError(t, err)
	s.exec(`UPDATE alerts SET created_at = '2026-11-30 18:42:46.5+01'`)

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.process().Run(ctx, s.db) })
	testwait.Until(t, func() bool { return s.count("posted_at IS NOT NULL") == 1 }, "the row says that it was posted")
	stop()
	running.Wait()
	s.postAll()

	require.Len(t, s.posts, 1)
	require.Contains(t, s.posts[0]["detail"], "550")
	require.NotContains(t, s.posts[0]["detail"], "anna@")
	delete(s.posts[0], "detail")
	want := map[string]any{"kind": "mail-dead", "subject": "ticket:b1", "event_id": "e1", "attempts": 4.0, "raised_at": "2026-11-30T17:42:46Z"}
	require.Equal(t, want, s.posts[0])
}

func TestOnlyAlertsThatWereStoredForPostingArePosted(t *testing.T) {
	s := newShop(t)
	s.exec(`INSERT INTO alerts (kind, dedupe_key, incident, details) VALUES ('mail-dead', 'of the last release', '', '')`)
	withoutWebhook := New(delivery.New(s.db, delivery.Config{}).Incidents(), slog.New(slog.DiscardHandler), counts{}, "")
	require.NoError(t, withoutWebhook.Raise(t.Context(), Alert{Kind: MailDead, Subject: "before the webhook"}))
	require.NoError(t, s.process().Raise(t.Context(),
		Alert{Kind: MailDead, Subject: "quiet", Quiet: true}, Alert{Kind: MailDead, Subject: "of the last release"}, Alert{Kind: MailDead, Subject: "new"}))
	s.postAll()
	require.Equal(t, []string{"new"}, s.subjects())
}

func TestOneOfSeveralProcessesPostsEachAlertOfAFlood(t *testing.T) {
	s := newShop(t)
	var flood []Alert
	var want []string
	for i := range 300 {
		flood = append(flood, Alert{Kind: MailDead, Subject: strconv.Itoa(i)})
		want = append(want, strconv.Itoa(i))
	}
	require.NoError(t, s.process().Raise(t.Context(), flood...))
	var posting sync.WaitGroup
	for range 3 {
		posting.Go(func() { assert.NoError(t, s.poster().postDue(t.Context())) })
	}
	posting.Wait()
	require.ElementsMatch(t, want, s.subjects())
}

func TestAFailedPostHoldsUpNoOtherAndIsRepeated(t *testing.T) {
	s := newShop(t)
	r, p := s.process(), s.poster()
	require.NoError(t, r.Raise(t.Context(), dead))
	s.exec(`UPDATE alerts SET failed_posts = 100`)
	s.isDown = true
	began := time.Now()
	require.ErrorContains(t, p.postDue(t.Context()), "connection refused")
	require.Error(t, r.PostUnstored(t.Context(), dead, began))
	require.Equal(t, 1, s.count(`posted_at IS NULL AND failed_posts = 101`))
	require.WithinRange(t, p.retryAt[1], began.Add(5*time.Minute), time.Now().Add(5*time.Minute))

	s.isDown = false
	require.NoError(t, r.Raise(t.Context(), Alert{Kind: MailDead, Subject: "later"}))
	require.NoError(t, p.postDue(t.Context()))
	require.Equal(t, []string{"later"}, s.subjects())
	p.retryAt[1] = began
	require.NoError(t, p.postDue(t.Context()))
	require.Equal(t, []string{"later", "ticket:b1"}, s.subjects())
}

func TestAProcessThatCannotReachTheWebhookLeavesTheAlertToAnother(t *testing.T) {
	s := newShop(t)
	require.NoError(t, s.process().Raise(t.Context(), dead))
	s.exec(`UPDATE alerts SET failed_posts = 100`)
	cutOff := s.poster()
	cutOff.hook.client.Transport = &shop{isDown: true}
	require.Error(t, cutOff.postDue(t.Context()))
	require.NoError(t, cutOff.postDue(t.Context()), "it does not take the alert again")

	require.NoError(t, s.poster().postDue(t.Context()))
	require.Equal(t, []string{"ticket:b1"}, s.subjects())
}

func TestTheClaimOfAKilledProcessEnds(t *testing.T) {
	s := newShop(t)
	require.NoError(t, s.process().Raise(t.Context(), dead))
	_, err := s.poster().claimNext(t.Context())
	require.NoError(t, err)
	require.Equal(t, 1, s.count(`post_after >= created_at + interval '20 s'`))
	s.postAll()
	require.Equal(t, []string{"ticket:b1"}, s.subjects())
}

// flood raises n alerts of each kind, whose subject is the kind.
func (s *shop) flood(n int, kinds ...Kind) {
	for _, kind := range kinds {
		var all []Alert
		for i := range n {
			all = append(all, Alert{Kind: kind, Subject: string(kind), Occurrence: strconv.Itoa(i)})
		}
		require.NoError(s.t, s.process().Raise(s.t.Context(), all...))
	}
}

func TestANewKindPassesAFloodOfAnother(t *testing.T) {
	s := newShop(t)
	s.flood(20, MailDead)
	s.rejects = func(map[string]any) bool {
		if len(s.posts) == 4 {
			s.flood(1, SenderRejected, LaneLate)
		}
		return false
	}
	s.postAll()
	require.Len(t, s.posts, 22)
	require.Equal(t, []string{"sender-rejected", "lane-late", "mail-dead"}, s.subjects()[5:8])
}

func TestKindsTakeTurnsAtAWebhookThatAcceptsOnePostInARound(t *testing.T) {
	s := newShop(t)
	s.flood(20, MailDead, MailUnknown)
	p := s.poster()
	for round := range 4 {
		s.rejects = func(map[string]any) bool { return len(s.posts) > round }
		require.Error(t, p.postDue(t.Context()))
	}
	require.Equal(t, []string{"mail-dead", "mail-unknown", "mail-dead", "mail-unknown"}, s.subjects())
}

func TestAFloodThatTheWebhookRejectsStopsNoOtherKind(t *testing.T) {
	s := newShop(t)
	s.flood(20, MailDead)
	s.flood(2, SenderRejected)
	s.rejects = func(post map[string]any) bool { return post["kind"] == "mail-dead" }
	p := s.poster()
	for range 4 {
		require.Error(t, p.postDue(t.Context()))
	}
	require.Equal(t, []string{"sender-rejected", "sender-rejected"}, s.subjects())
}

func TestATableThatIsNotMigratedHasNoAlerts(t *testing.T) {
	s := newShop(t)
	for _, sql := range []string{`ALTER TABLE alerts DROP COLUMN post_after`, `DROP TABLE alerts`} {
		s.exec(sql)
		require.NoError(t, s.poster().postDue(t.Context()), sql)
	}
}
