package trial

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
)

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

func TestExpectMayPrintPhoneNumbers(t *testing.T) {
	lines := linesOf("phone\n" + application.Phone(2) + "\n+4915112345678|Your code\n(2 rows)")
	require.Equal(t, []record.Line{{Recipient: "customer2@mail.example.com", Name: application.SMS}, {Recipient: "+4915112345678", Name: application.SMS + "Your code"}},
		ofCustomers(lines, application.File{Order: "./order"}))
}
