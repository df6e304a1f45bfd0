package apptest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
)

func TestFaultsThatTheFaultFreeRunsRuleOutGetNoRun(t *testing.T) {
	file := application.File{Processes: map[string]application.Program{
		"worker": {Kill: true}, "web": {Kill: true, Ready: "http://127.0.0.1"}, "protected": {Ready: "http://127.0.0.1"},
	}}
	from := func(c facts.Connection) Record { return Record{Connections: []facts.Connection{c}} }
	over := func(transport string) Record { return Record{Rows: []row{{Transport: transport}}} }
	web, worker := from(facts.Connection{Process: "web"}), from(facts.Connection{Process: "worker"})
	for name, c := range map[string]struct {
		runs []Record
		want []string
	}{
		"only SMTP":               {[]Record{over("smtp"), over("smtp")}, []string{"error-after-storing", "batch-partly-failed"}},
		"an API in one run":       {[]Record{over("smtp"), over("resend")}, []string{"batch-partly-failed"}},
		"only batches":            {[]Record{{Rows: []row{{Transport: "postmark", Batch: true}}}}, []string{"deferred-address", "account-rejected", "refused-at-each-stage"}},
		"a worker sends":          {[]Record{worker, worker}, []string{"killed-child"}},
		"its child sends once":    {[]Record{worker, from(facts.Connection{Process: "worker", Child: 7})}, nil},
		"the server sends":        {[]Record{web, web}, []string{"killed-child", "worker-lost", "overlap"}},
		"both send":               {[]Record{web, worker}, []string{"killed-child"}},
		"a sender is not known":   {[]Record{web, from(facts.Connection{})}, nil},
		"the sender has kill: no": {[]Record{from(facts.Connection{Process: "protected"})}, nil},
	} {
		got := facts.Filter(Faults(), func(f Fault) bool { return ruledOut(f, file, Learned{Runs: c.runs}) != "" })
		require.ElementsMatch(t, c.want, faultNames(got), name)
	}
}
