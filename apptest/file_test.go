package apptest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

func TestMistakesOfTheFileAreNamedAsTheCause(t *testing.T) {
	require.ErrorContains(t, noRecipient("id|email\n1|a@x.test", 2), `line 2 is "1|a@x.test"`)
	require.ErrorContains(t, noRecipient("", 2), "printed nothing")

	refused := nothingArrived(&facts.Record{Rows: []ledger.Attempt{{Stage: "mail"}, {Code: 550, Reply: "550 no"}}}, time.Second)
	require.Contains(t, refused, `refused an email with "550 no"`)
	require.Contains(t, nothingArrived(&facts.Record{Rows: []ledger.Attempt{{Stage: "mail"}}}, time.Second), "named no recipient")
	require.Contains(t, nothingArrived(&facts.Record{}, time.Second), "address of its mail server")
	require.Contains(t, nothingArrived(&facts.Record{Pending: new(0)}, time.Second), "address of its mail server")
	queued := nothingArrived(&facts.Record{Pending: new(10)}, time.Second)
	require.Contains(t, queued, "were queued")
	require.NotContains(t, queued, "address")

	const why = "the email was not sent by one of the processes, but by the workload or by another program"
	file := func(run string) application.File {
		return application.File{Order: "x", Processes: map[string]application.Program{"worker": {Run: run}}}
	}
	require.Contains(t, whySkipped(why, file("./worker &\n")), "process worker ends with &")
	require.Contains(t, whySkipped(why, file(`./worker \&`)), "but by order or")
}

func TestExpectIsReadAsDatabaseClientsPrintIt(t *testing.T) {
	require.Equal(t, []record.Line{{Recipient: "a@x.test", Name: ""}, {Recipient: "b@x.test", Name: "Order 2"}, {Recipient: "c@x.test", Name: "Order | 3"}, {Recipient: "d@x.test", Name: "Order 4"}},
		linesOf("\ufeffemail\r\nA@x.test\r\nb@x.test\tOrder 2\nc@x.test|Order | 3\n\n d@x.test | Order 4\n(4 rows)"))
	a, b := record.Line{Recipient: "a@x.test"}, record.Line{Recipient: "b@x.test"}
	var r facts.Record
	r.List([]record.Line{a})
	r.List([]record.Line{b})
	require.Equal(t, facts.Record{Listed: []record.Line{b}, Unlisted: []record.Line{a}}, r, "an order that was cancelled later may have had its email")
	r.Steps = []record.Step{{}}
	r.List([]record.Line{a})
	require.Equal(t, []record.Line{b}, r.Listed, "an order that has expired with the moved clock is still a promise")
}

func TestFaultsOfAFieldRunOnlyIfTheFileHasIt(t *testing.T) {
	names := func(file application.File) (all []string) {
		chosen, err := offered(Faults(), file, nil)
		require.NoError(t, err)
		for _, f := range chosen {
			all = append(all, f.Name)
		}
		return all
	}
	file := application.File{Order: "x"}
	require.NotContains(t, names(file), "flood")
	require.NotContains(t, names(file), "cancelled-in-outage")
	require.Contains(t, names(application.File{Order: "x", Flood: "x"}), "flood")
	require.Contains(t, names(application.File{Order: "x", Cancel: "x"}), "cancelled-in-outage")

	only := []string{"flood"}
	chosen, err := choose(only)
	require.NoError(t, err)
	_, err = offered(chosen, file, only)
	require.ErrorContains(t, err, "needs the field flood")
}

func TestExpectMayPrintPhoneNumbers(t *testing.T) {
	lines := linesOf("phone\n" + application.Phone(2) + "\n+4915112345678|Your code\n(2 rows)")
	require.Equal(t, []record.Line{{Recipient: "customer2@mail.example.com", Name: application.SMS}, {Recipient: "+4915112345678", Name: application.SMS + "Your code"}},
		ofCustomers(lines, application.File{Order: "./order"}))
}
