package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/contract"
	"mailproof/system/delivery"
)

func (p *place) importList(list string, flags ...string) (out string) {
	p.t.Helper()
	file := filepath.Join(p.t.TempDir(), "list")
	require.NoError(p.t, os.WriteFile(file, []byte(list), 0o600))
	p.dlq(&out, append([]string{"suppressions", "import", "--file", file}, flags...)...)
	return out
}

func TestTheListSurvivesExportAndImport(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	p.migrate()
	p.importList("EmailAddress,Reason\ndead@bücher.test,BOUNCE\nangry@x.test,BOUNCE\nangry@x.test,COMPLAINT\nother@x.test,\n", "--reason", "unsubscribed")
	require.Equal(t, map[string]delivery.SuppressionReason{"dead@bücher.test": "bounced", "angry@x.test": "complained", "other@x.test": "unsubscribed"}, p.suppressions())
	var exported string
	p.dlq(&exported, "erase", "erased@bücher.test")
	afterRetention := contract.CampaignKey("spring", "late@x.test")
	require.NoError(t, delivery.New(p.pool, delivery.Config{}).Suppressions().SuppressRecipient(t.Context(), delivery.ReasonUnsubscribed, afterRetention, ""))
	table := func() (all []string) {
		require.NoError(t, p.pool.QueryRow(t.Context(), `SELECT array_agg(s::text ORDER BY address_hash) FROM suppressions s`).Scan(&all))
		return all
	}
	want := table()

	p.dlq(&exported, "suppressions", "list")
	p.exec(`DELETE FROM suppressions`)
	require.JSONEq(t, `{"read":7,"new":5,"dry_run":true}`, p.importList(exported, "--dry-run"))
	require.JSONEq(t, `{"read":7,"new":5}`, p.importList(exported))
	require.JSONEq(t, `{"read":7,"new":0}`, p.importList(exported))
	require.Equal(t, want, table())
}

func TestLiftSelectsBouncesByTime(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	p.migrate()
	p.importList("email,reason\n1@x.test,bounce\n2@x.test,bounce\n2@y.test,complaint\n3@x.test,bounce\n")
	p.exec(`UPDATE suppressions SET created_at = ('2026-03-0' || left(address, 1) || 'T00:00:00Z')::timestamptz`)
	const since, until = "--since=2026-03-02T00:00:00Z", "--until=2026-03-03T00:00:00Z"
	for refusal, args := range map[string][]string{"only bounces": {since, "--reason=complained"}, "not both": {since, "1@x.test"}, "needs --since": {until}} {
		said, err := p.command("", nil, append([]string{"suppressions", "lift"}, args...)...).CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(said), refusal)
	}
	var out string
	p.dlq(&out, "suppressions", "lift", since, until)
	require.JSONEq(t, `{"lifted":1}`, out)
	p.dlq(&out, "suppressions", "lift", since)
	require.Equal(t, map[string]delivery.SuppressionReason{"1@x.test": "bounced", "2@y.test": "complained"}, p.suppressions())
}

func TestABrokenRelaySuppressesNobodyAndAWorkingOneEachDeadAddress(t *testing.T) {
	t.Parallel()
	const readers = 180
	p := newPlace(t, smtp.Options{Rules: []smtp.Rule{
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).Times(readers).Rule(),
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).To("dead*").Rule(),
	}})
	p.start(nil)
	var list strings.Builder
	for i := range readers {
		fmt.Fprintf(&list, "%s%d@mail%d.test\n", []string{"ann", "bob", "dead"}[i%3], i, i%5)
	}
	p.send("spring", list.String(), "--headline", "Sale", "--text", "Tonight.")
	require.Equal(t, map[string]int64{"dead": readers}, p.awaitIdle("spring", "dead").Counts)
	require.Empty(t, p.suppressions())

	p.send("test", offers(0, 1))
	p.awaitIdle("test", "sent")
	p.send("autumn", list.String(), "--headline", "Sale", "--text", "Tonight.")
	require.Equal(t, map[string]int64{"sent": 2 * readers / 3, "dead": readers / 3}, p.awaitIdle("autumn", "sent", "dead").Counts)
	require.Len(t, p.suppressions(), readers/3)
	require.Equal(t, 1, p.count(`SELECT count(*) FROM alerts WHERE kind = 'relay-rejects-all'`))

	var out string
	p.dlq(&out, "dlq", "replay", "--key", contract.CampaignKey("spring", "ann0@mail0.test"))
	p.awaitState(contract.CampaignKey("spring", "ann0@mail0.test"), "SENT")
}
