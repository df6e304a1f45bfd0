package monolith

import (
	"context"
	"io"
	"net/http"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/contract"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/parked"
	"mailproof/system/delivery/retention"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/ops/parkedcmd"
)

func TestDiscardedEmailLosesItsContentAfterTheRetention(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": imageTemplate(t), "RETENTION": "1ms"}, smtp.On(smtp.StageRcpt, smtp.Reply).Code(550))
	for _, key := range []string{"discarded", "undecided"} {
		s.request(key, ordinaryFields, http.StatusCreated)
		s.awaitState("request:"+key, "DEAD")
	}
	dead, asked := Operator{s.Service}.Dead(), dlq.Request{Key: "request:discarded", Actor: "anna", Why: "a test"}
	_, err := dead.Discard(t.Context(), asked)
	require.NoError(t, err)
	s.eventually("only the undecided email has content", func() bool {
		return one[string](s, `SELECT string_agg(dedupe_key, ' ') FROM (
			SELECT dedupe_key FROM notifications WHERE payload <> '{}' OR recipient <> ''
			UNION ALL SELECT dedupe_key FROM notification_attachments
			UNION ALL SELECT dedupe_key FROM notification_mails JOIN notifications ON id = notification_id) kept`,
		) == "request:undecided request:undecided request:undecided"
	})

	for _, asked.DryRun = range []bool{true, false} {
		_, err = dead.Replay(t.Context(), asked)
		require.ErrorContains(t, err, "content was deleted")
	}
	_, err = dead.SendAgain(t.Context(), asked)
	require.ErrorContains(t, err, retention.PurgeReason+": request it again under a new key")
	asked.Key = "request:undecided"
	_, err = dead.SendAgain(t.Context(), asked)
	require.ErrorContains(t, err, "replay it")
	s.request("discarded", ordinaryFields, http.StatusOK)
	_, state := s.call("GET", "/notifications/discarded", "")
	require.Subset(t, state, map[string]any{"status": "DEAD", "deleted": true})
}

// It has the parked events of notifyd too, which shares the purger.
func TestPurgeTakesOnlyWhatIsDecidedAndDue(t *testing.T) {
	t.Parallel()
	s, ctx := newShop(t, map[string]string{"RETENTION": "1h"}), t.Context()
	require.NoError(t, parked.Migrate(ctx, s.db))
	dead, purger := Operator{s.Service}.Dead(), s.purger()
	purger.Parked = true
	about := func(key string) dlq.Request { return dlq.Request{Key: "request:" + key, Actor: "anna", Why: "a test"} }
	ok := func(_ any, err error) { t.Helper(); require.NoError(t, err) }
	exec := func(sql string) { t.Helper(); ok(s.pool.Exec(ctx, sql)) }
	discard := func(key string, event int64) {
		ok(dead.Discard(ctx, about(key)))
		require.NoError(t, parked.Operator{DB: s.pool}.Discard(ctx, parked.Event{ID: event}, parked.Audit{}))
	}
	for i, key := range []string{"earlier", "due", "young", "open", "replayed", "twice"} {
		ok(s.emails.Requests().Request(ctx, contract.Request{
			Key: key, To: "a@example.test", Template: "reset", Data: `{"code":"secret"}`, Attachments: []contract.Attachment{{Filename: "secret", Content: []byte("x")}},
		}, key == "twice"))
		if i < 4 {
			require.NoError(t, parked.Park(ctx, s.pool, parked.Event{Topic: key, Body: []byte("secret"), Reason: "secret"}))
			ok(s.emails.Incidents().RaiseIncident(ctx, string(alerts.EventParked), key+"/0/0", parked.Digest([]byte("secret")), "secret"))
			ok(s.emails.Incidents().RaiseIncident(ctx, string(alerts.MailDead), "request:"+key, "", "secret"))
		}
	}
	ok(dead.SendAgain(ctx, about("twice")))
	exec(`UPDATE notifications SET status = 'DEAD', last_error = 'secret' WHERE status = 'PENDING'`)
	discard("earlier", 1)
	exec(`DELETE FROM discarded_mails; UPDATE parked_events SET content = NULL`) // as an earlier release leaves them
	discard("due", 2)
	ok(dead.Discard(ctx, about("twice:resend:1")))
	ok(dead.Discard(ctx, about("replayed")))
	ok(dead.Replay(ctx, about("replayed")))
	exec(`UPDATE discarded_mails SET discarded_at = now() - interval '2h'; UPDATE dlq_audit SET at = at - interval '2h';
		UPDATE parked_events SET decided_at = decided_at - interval '2h'`)
	discard("young", 3)

	secrets := func() string { // the number of rows with one, by key
		return one[string](s, `SELECT string_agg(k || '=' || n, ' ' ORDER BY k) FROM (
			SELECT substring(r FROM 'earlier|due|young|open|replayed|twice') AS k, count(*) AS n FROM (
				SELECT t::text FROM notifications t UNION ALL SELECT t::text FROM notification_attachments t
				UNION ALL SELECT t::text FROM alerts t UNION ALL SELECT t::text || encode(body, 'escape') FROM parked_events t
			) u(r) WHERE r LIKE '%secret%' GROUP BY 1) counted`)
	}
	report, err := purger.All(ctx, true)
	require.NoError(t, err)
	require.Equal(t, retention.PurgeReport{Messages: 3, ParkedEvents: 2, Later: 2, DryRun: true}, report)
	require.NoError(t, purger.Round(ctx))
	require.Equal(t, "earlier=5 open=5 replayed=2 twice=2 young=5", secrets())

	report, err = purger.All(ctx, false)
	require.NoError(t, err)
	require.Equal(t, retention.PurgeReport{Messages: 1, ParkedEvents: 1, Later: 2}, report)
	ok(s.emails.Sweeps().DeleteFinished(ctx, 0, 10)) // the first sending of "twice", which kept the file
	require.Equal(t, "open=5 replayed=2 young=5", secrets())

	cmd := parkedcmd.New("notifyd", io.Discard, func(_ *cobra.Command, do func(context.Context, parked.Operator) error) error {
		return do(ctx, parked.Operator{DB: s.pool})
	})
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs([]string{"replay", "2"})
	require.ErrorContains(t, cmd.Execute(), retention.PurgeReason)
}
