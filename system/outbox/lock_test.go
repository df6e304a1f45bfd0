package outbox

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

func TestEachOutboxOfADatabaseIsPublished(t *testing.T) {
	t.Parallel()
	first := newEnv(t)
	_, err := first.db(t).Exec(t.Context(), `CREATE SCHEMA second`)
	require.NoError(t, err)
	second := &env{url: first.url + "&search_path=second", kafka: first.kafka, broker: first.broker}
	require.NoError(t, Migrate(t.Context(), second.url))

	for _, e := range []*env{first, second} {
		r, _ := start(t, fast(e.url, e.broker, "r"))
		testwait.Until(t, r.Leading, "the relay leads")
		e.awaitEvent(t, e.write(t, event(topic, "a", "1")), "the event is published", published)
	}
	require.Equal(t, 2, first.stored(t, topic))
}

func (e *env) session(t *testing.T, url string) *session {
	t.Helper()
	s, err := openSession(t.Context(), new(fast(url, e.broker, "r").withDefaults()))
	require.NoError(t, err)
	t.Cleanup(s.close)
	return s
}

func leads(t *testing.T, s *session) bool {
	t.Helper()
	ok, err := s.tryLock(t.Context())
	require.NoError(t, err)
	return ok
}

func TestTheLockIsThatOfTheTableWhateverTheSearchPath(t *testing.T) {
	t.Parallel()
	e := newEnv(t)
	_, err := e.db(t).Exec(t.Context(), `CREATE SCHEMA empty`)
	require.NoError(t, err)
	require.True(t, leads(t, e.session(t, e.url)))
	require.False(t, leads(t, e.session(t, e.url+"&search_path=empty,public")))
}

func TestARelayOfTheLastReleaseNeverLeadsBesideANewOne(t *testing.T) {
	t.Parallel()
	e := newEnv(t)
	old := e.session(t, e.url)
	oldCalls := func(function string) (ok bool) {
		require.NoError(t, old.conn.QueryRow(t.Context(), `SELECT `+function+`(x'6f7574626f78'::bigint)`).Scan(&ok))
		return ok
	}
	require.True(t, oldCalls("pg_try_advisory_lock"))
	require.False(t, leads(t, e.session(t, e.url)))

	require.True(t, oldCalls("pg_advisory_unlock"))
	require.True(t, leads(t, e.session(t, e.url)), "a relay that stands by keeps no lock")
	require.False(t, oldCalls("pg_try_advisory_lock"))
}
