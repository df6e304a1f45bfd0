package monolith

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/ops/mailcmd"
	"mailproof/system/outcome/reconciler"
)

const openUnknownAlerts = `SELECT count(DISTINCT dedupe_key) FROM alerts WHERE kind = 'mail-unknown' AND resolved_at IS NULL`

// shopWithUnknown leaves the email of each order UNKNOWN. That of "arrived" is stored, that of "unlucky" is lost twice,
// and those whose ids begin with "lost" once.
func shopWithUnknown(t *testing.T, orders ...string) *shop {
	t.Helper()
	s := startShop(t, map[string]string{"POLICY": "at-most-once", "RECONCILER_INTERVAL": "0", "SWEEP": "1h"},
		smtp.On(smtp.StageStored, smtp.Drop).To("arrived@*").First(1),
		smtp.On(smtp.StageDot, smtp.Drop).To("unlucky@*").First(2),
		smtp.On(smtp.StageDot, smtp.Drop).To("lost*").First(1))
	for _, id := range orders {
		s.order(id, id)
		s.awaitState(key(id), "UNKNOWN")
	}
	s.eventually("each has its alert", func() bool { return one[int](s, openUnknownAlerts) == len(orders) })
	return s
}

// command runs one for operators, and returns all that it printed.
func (s *shop) command(line, stdin string) (string, error) {
	var out strings.Builder
	o := Operator{s.Service}
	root := &cobra.Command{SilenceUsage: true, SilenceErrors: true}
	root.AddCommand(mailcmd.Program{
		Name: "monolithd", Out: &out,
		Dead: func(c *cobra.Command, do func(context.Context, dlq.Operator) error) error {
			return do(c.Context(), o.Dead())
		},
		Unknown: func(c *cobra.Command, do func(context.Context, mailcmd.Unknowns) error) error {
			return do(c.Context(), o)
		},
		Trace: func(c *cobra.Command, do func(context.Context, mailcmd.Tracer) error) error {
			return do(c.Context(), o)
		},
	}.Commands()...)
	root.SetArgs(strings.Fields(line))
	root.SetIn(strings.NewReader(stdin))
	root.SetErr(&out)
	err := root.ExecuteContext(s.t.Context())
	return out.String(), err
}

func (s *shop) mustRun(line, stdin string) string {
	s.t.Helper()
	out, err := s.command(line, stdin)
	require.NoError(s.t, err, out)
	return out
}

func (s *shop) rowOf(id string) delivery.Row {
	s.t.Helper()
	row, err := s.emails.ByKey(s.t.Context(), key(id))
	require.NoError(s.t, err)
	return row
}

const audited = " --actor anna --why test"

func TestUnknownListHasTheMessageIDAndSaysWhenItIsCut(t *testing.T) {
	t.Parallel()
	s := shopWithUnknown(t, "arrived", "lost")
	row := s.rowOf("arrived")
	listed := s.mustRun("unknown list --json --limit 2", "")
	var mails []struct {
		MessageID   string    `json:"message_id"`
		AttemptedAt time.Time `json:"attempted_at"`
		Provider    string    `json:"provider"`
	}
	require.NoError(t, json.Unmarshal([]byte(listed), &mails))
	require.Contains(t, string(row.Rendered), "Message-ID: <"+mails[0].MessageID+">")
	require.True(t, row.FirstClaimedAt.Equal(mails[0].AttemptedAt))
	require.Equal(t, "primary", mails[0].Provider)
	for _, line := range []string{"unknown list --limit 1", "unknown list --limit 1 --json"} {
		out := s.mustRun(line, "")
		require.Contains(t, out, "there are more")
		require.Contains(t, out, mails[0].MessageID)
		require.NotContains(t, out, mails[1].MessageID)
	}
	ids, err := s.bounces.MessageIDs(t.Context(), []delivery.Row{row}, "renamed.test")
	require.NoError(t, err)
	require.Equal(t, mails[0].MessageID, ids[0], "the stored email decides")
	s.exec(`DELETE FROM notification_mails`) // as for a campaign's email after a kill
	require.Equal(t, listed, s.mustRun("unknown list --json", ""))
}

func TestDecidingAFileTwiceSendsEachEmailOnce(t *testing.T) {
	t.Parallel()
	s := shopWithUnknown(t, "arrived", "lost", "lost-cancelled", "unlucky")
	s.cancel("lost-cancelled")
	all := s.mustRun("unknown list --json", "")
	for _, verb := range []string{"sent", "not-sent"} {
		require.Contains(t, s.mustRun("unknown "+verb+" --file - --dry-run", all), `"decided": 4`)
		_, err := s.command("unknown "+verb+" --file -", all)
		require.ErrorContains(t, err, "--why")
	}
	require.Equal(t, all, s.mustRun("unknown list --json", ""))

	out, err := s.command("unknown sent --file -"+audited, "ticket:typo\nticket:arrived\n")
	require.ErrorContains(t, err, "ticket:typo")
	require.Contains(t, out, `"decided": 1`)
	require.Equal(t, 3, one[int](s, openUnknownAlerts))

	require.Contains(t, s.mustRun("unknown not-sent --file -"+audited, all), `"decided": 3`)
	s.awaitState(key("lost"), "SENT")
	s.awaitState(key("lost-cancelled"), "CANCELLED")
	s.awaitState(key("unlucky"), "UNKNOWN")
	for _, file := range []string{all, "ticket:lost\nticket:unlucky"} {
		require.Contains(t, s.mustRun("unknown not-sent --file -"+audited, file), `"decided": 0`)
	}
	s.exec(`DELETE FROM dlq_audit`) // as if a reconciler had decided
	_, err = s.command("unknown not-sent ticket:unlucky"+audited, "")
	require.ErrorContains(t, err, "token, 2")
	s.mustRun("unknown not-sent ticket:unlucky --token 2"+audited, "")
	s.awaitState(key("unlucky"), "SENT")
	require.Equal(t, []int{1, 1, 0, 1}, []int{s.copies("arrived"), s.copies("lost"), s.copies("lost-cancelled"), s.copies("unlucky")})
}

// requireNoFurtherAttempt tries each way in which an UNKNOWN email gets one.
func (s *shop) requireNoFurtherAttempt(id string) {
	s.t.Helper()
	_, err := s.command("unknown not-sent "+key(id)+audited, "")
	require.ErrorContains(s.t, err, "was sent again")
	row := s.rowOf(id)
	cfg := s.cfg
	cfg.Policy = delivery.Idempotent
	out, err := delivery.New(s.pool, cfg.delivery()).Outcomes().AskAgain(s.t.Context(), row.ID, row.Token, time.Hour)
	require.NoError(s.t, err)
	require.False(s.t, out.Applied)
}

func TestSendAgainEndsTheAttemptsAndTheAlertOfAnUnknownEmail(t *testing.T) {
	t.Parallel()
	s := shopWithUnknown(t, "unlucky")
	s.mustRun("send-again ticket:unlucky"+audited, "")
	require.Zero(t, one[int](s, openUnknownAlerts+` AND dedupe_key = 'ticket:unlucky'`))
	s.eventually("the copy is UNKNOWN, with its own alert", func() bool { return one[int](s, openUnknownAlerts) == 1 })
	s.mustRun("send-again ticket:unlucky"+audited, "")
	require.NotContains(t, s.mustRun("trace unlucky", ""), "discarded")
	s.awaitIdle()
	s.exec(`DELETE FROM notifications WHERE dedupe_key = 'ticket:unlucky:resend:2'`) // as retention does
	s.requireNoFurtherAttempt("unlucky")
	s.requireNoFurtherAttempt("unlucky:resend:1")
	require.Contains(t, s.mustRun("unknown list", ""), "0 unknown emails")
	require.Equal(t, 2, one[int](s, `SELECT count(*) FROM discarded_mails`), "their content does not stay for ever")
	require.Contains(t, s.mustRun("unknown sent ticket:unlucky"+audited, ""), `"SENT"`)
}

func TestWhatAnEarlierReleaseSentAgainGetsNoFurtherAttempt(t *testing.T) {
	t.Parallel()
	s := shopWithUnknown(t, "lost", "lost-reused", "unlucky")
	s.exec(`DROP TRIGGER end_replaced_sendings ON dlq_audit; DELETE FROM goose_notify WHERE version_id >= 7`)
	for _, id := range []string{"lost", "lost-reused", "unlucky"} {
		s.mustRun("send-again "+key(id)+audited, "")
		s.requireNoFurtherAttempt(id)
	}
	s.awaitIdle()
	s.exec(`DELETE FROM notifications WHERE dedupe_key LIKE 'ticket:lost%:resend:1'`) // as retention does
	s.exec(`UPDATE notifications SET created_at = now() WHERE dedupe_key = 'ticket:lost-reused'`)
	require.NoError(t, s.prepare(t.Context()))
	s.requireNoFurtherAttempt("lost")
	require.Zero(t, one[int](s, openUnknownAlerts+` AND dedupe_key = 'ticket:lost'`))
	for _, id := range []string{"lost-reused", "unlucky:resend:1"} {
		s.mustRun("unknown not-sent "+key(id)+audited, "")
	}
	require.Zero(t, one[int](s, `SELECT count(*) FROM discarded_mails`), "the migration deletes no content")
	s.mustRun("unknown discard ticket:lost"+audited, "")
	require.Equal(t, 1, one[int](s, `SELECT count(*) FROM discarded_mails`))
}

func (s *shop) awaitIdle() {
	s.t.Helper()
	s.eventually("no email is on its way", func() bool {
		return one[int](s, `SELECT count(*) FROM notifications WHERE status IN ('PENDING', 'SENDING', 'FAILED')`) == 0
	})
}

func TestProcessesTakeTurnsAtTheProvidersList(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	list := reconciler.ListState{DB: s.pool, Timeout: time.Minute}
	rounds := 0
	count := func(context.Context) error {
		rounds++
		return nil
	}
	cutOff := errors.New("cut off")
	require.ErrorIs(t, list.InTurn(t.Context(), time.Hour, func(ctx context.Context) error {
		require.NoError(t, list.InTurn(ctx, time.Hour, count))
		return cutOff
	}), cutOff)
	require.Zero(t, rounds, "during another's round")
	for range 2 {
		require.NoError(t, list.InTurn(t.Context(), time.Hour, count))
		require.Equal(t, 1, rounds, "at once after a failure, and then not within the interval")
	}
	s.exec(`UPDATE provider_list_turn SET taken_until = now()`)
	require.NoError(t, list.InTurn(t.Context(), time.Hour, count))
	require.Equal(t, 2, rounds)
}

func TestAnUnreachableEmailIsRememberedUntilItsNextAttempt(t *testing.T) {
	t.Parallel()
	s := shopWithUnknown(t, "lost", "arrived")
	list := reconciler.ListState{DB: s.pool, Timeout: time.Minute}
	has := func(row delivery.Row) bool {
		found, err := list.Has(t.Context(), row)
		require.NoError(t, err)
		return found
	}
	for _, id := range []string{"lost", "lost", "arrived"} {
		require.NoError(t, list.Add(t.Context(), s.rowOf(id)))
	}
	s.mustRun("unknown sent ticket:arrived"+audited, "")
	require.NoError(t, list.InTurn(t.Context(), time.Hour, func(context.Context) error { return nil }))
	require.False(t, has(s.rowOf("arrived")))
	row := s.rowOf("lost")
	require.True(t, has(row))
	require.Equal(t, 1, strings.Count(*row.LastError, "too far back"))
	row.Token++
	require.False(t, has(row))
}
