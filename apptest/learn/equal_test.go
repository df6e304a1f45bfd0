package learn

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

// sentBy is a test whose customers get an email with each subject, from the process that sender names.
func sentBy(sender func(customer int, subject string) string, subjects ...string) record.Learned {
	var r record.Record
	for n := 1; n <= 6; n++ {
		address := application.File{}.Address(n)
		r.Orders = append(r.Orders, record.Order{Email: address, From: 1, To: 2})
		for _, subject := range subjects {
			id := int64(len(r.Rows) + 1)
			r.Rows = append(r.Rows, ledger.Attempt{
				ID: id, Seq: id, Session: id, Transport: "smtp", Recipient: address, Subject: fmt.Sprint(subject, " ", n),
				From: 10 * id, To: 10*id + 1, Stored: true, ReplyWritten: true,
			})
			r.Connections = append(r.Connections, facts.Connection{Session: id, Process: sender(n, subject), Lines: []ledger.Line{{}}})
		}
	}
	return record.Learned{Settings: record.Settings{Order: true}, Runs: []record.Record{r, r}}
}

func TestProcessesAreEqualIfTheyHaveOneCommandOrTakeTurns(t *testing.T) {
	worker := func(run string) application.Program { return application.Program{Run: run, Kill: true} }
	onlyA := sentBy(func(int, string) string { return "a" }, "Receipt")
	inTurn := sentBy(func(n int, _ string) string { return []string{"a", "b"}[n%2] }, "Receipt")
	byKind := sentBy(func(_ int, subject string) string { return subject[:1] }, "a receipt for", "b: your seats are ready")
	for name, c := range map[string]struct {
		b       application.Program
		learned record.Learned
		equal   bool
	}{
		"one command, although b never sent": {worker("work"), onlyA, true},
		"another command that never sent":    {worker("relay"), onlyA, false},
		"another id":                         {worker("work --id b"), inTurn, true},
		"a kind of email each":               {worker("work --queue b"), byKind, false},
		"a cron job that also sends":         {application.Program{Run: "sweep", Kill: true, Again: time.Minute}, inTurn, false},
		"a server that also sends":           {application.Program{Run: "web", Kill: true, Ready: "http://127.0.0.1"}, inTurn, false},
		"one may not be killed":              {application.Program{Run: "work"}, inTurn, false},
	} {
		equal := equalProcesses(map[string]application.Program{"a": worker("work"), "b": c.b}, c.learned)
		require.Equal(t, c.equal, equal.Name("b") == "a", name)
		require.Equal(t, "a", equal.Name("a"), name)
	}
	three := map[string]application.Program{"a": worker("work"), "b": worker("work --id b"), "c": worker("work --id b")}
	require.Equal(t, faults.Equal{"b": "a", "c": "a"}, equalProcesses(three, inTurn))
}
