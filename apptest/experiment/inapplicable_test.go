package experiment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/apptest/trial"
	"mailproof/fakes/ledger"
)

func TestFaultsThatTheFaultFreeRunsRuleOutGetNoRun(t *testing.T) {
	file := application.File{Processes: map[string]application.Program{
		"worker": {Kill: true}, "web": {Kill: true, Ready: "http://127.0.0.1"}, "protected": {Ready: "http://127.0.0.1"},
	}}
	from := func(c facts.Connection) record.Record { return record.Record{Connections: []facts.Connection{c}} }
	over := func(transport string) record.Record {
		return record.Record{Rows: []ledger.Attempt{{Transport: transport}}}
	}
	web, worker := from(facts.Connection{Process: "web"}), from(facts.Connection{Process: "worker"})
	for name, c := range map[string]struct {
		runs []record.Record
		want []string
	}{
		"only SMTP":               {[]record.Record{over("smtp"), over("smtp")}, []string{"error-after-storing", "batch-partly-failed"}},
		"an API in one run":       {[]record.Record{over("smtp"), over("resend")}, []string{"batch-partly-failed"}},
		"only batches":            {[]record.Record{{Rows: []ledger.Attempt{{Transport: "postmark", Batch: true}}}}, []string{"deferred-address", "account-rejected", "refused-at-each-stage"}},
		"a worker sends":          {[]record.Record{worker, worker}, []string{"killed-child"}},
		"its child sends once":    {[]record.Record{worker, from(facts.Connection{Process: "worker", Child: 7})}, nil},
		"the server sends":        {[]record.Record{web, web}, []string{"killed-child", "worker-lost", "overlap"}},
		"both send":               {[]record.Record{web, worker}, []string{"killed-child"}},
		"a sender is not known":   {[]record.Record{web, from(facts.Connection{})}, nil},
		"the sender has kill: no": {[]record.Record{from(facts.Connection{Process: "protected"})}, nil},
	} {
		got := facts.Filter(facts.Map(faults.All(), trial.FaultOf), func(f trial.Fault) bool { return ruledOut(f, file, record.Learned{Runs: c.runs}) != "" })
		require.ElementsMatch(t, c.want, facts.Map(got, func(f trial.Fault) string { return f.Name }), name)
	}
}

func TestPartlyRejectedNeedsAnEmailWithSeveralRecipients(t *testing.T) {
	for _, to := range [][]string{{"c1@x.test"}, {"c1@x.test", "archive@x.test"}} {
		r := record.Record{Orders: []record.Order{{Email: to[0]}}}
		for i, recipient := range to {
			r.Rows = append(r.Rows, ledger.Attempt{ID: int64(i + 1), Transport: "smtp", Recipient: recipient, Stored: true, ReplyWritten: true})
		}
		l := record.Learned{Settings: record.Settings{Order: true}, Runs: []record.Record{r, r}}
		require.Equal(t, len(to) == 1, Unbreakable(trial.Config{}, trial.Fault{Name: faults.PartlyRejected}, l) != "", to)
	}
}
