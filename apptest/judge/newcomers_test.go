package judge

import (
	"fmt"
	"testing"

	"mailproof/apptest/record"
)

const newcomer = customers + 1

// order places one more.
func (s *story) order(n int, failed string) {
	s.Orders = append(s.Orders, record.Order{Email: customer(n), From: s.pass(1), To: s.pass(1), Failed: failed})
}

// withNewcomer sends the usual emails to all customers. With a fault, a newcomer orders too, and gets what plot sends.
func withNewcomer(usual func(s *story, n int), plot func(s *story, n int)) func(*story) {
	return func(s *story) {
		s.orders()
		if s.each(func(n int) { usual(s, n) }); s.broken() {
			s.order(newcomer, "")
			plot(s, newcomer)
		}
	}
}

func TestNewcomerIsOwedWhatAllCustomersGet(t *testing.T) {
	nothing := func(*story, int) {}
	confirm := func(s *story, n int) { s.confirm(n) }
	invoice := func(s *story, n int) { s.send(customer(n), "Your invoice", fmt.Sprint(n)) }
	both := func(s *story, n int) { confirm(s, n); invoice(s, n) }
	invoiceForOdd := func(s *story, n int) {
		if n%2 == 1 {
			invoice(s, n)
		}
		confirm(s, n)
	}
	byName := func(s *story, n int) {
		name := []string{"Ann", "Bob", "Cleo", "Dan", "Eve", "Finn", "Gus", "Hal"}[n%customers]
		s.send(customer(n), "Welcome, "+name, "Hello "+name)
	}
	inTwoLanguages := func(s *story, n int) { s.send(customer(n), []string{"Receipt", "Beleg"}[n%2], fmt.Sprint(n)) }
	plots{
		"both emails arrive":            {"pass", withNewcomer(both, both)},
		"one of two is missing":         {"fail lost=1", withNewcomer(both, confirm)},
		"none arrives":                  {"fail lost=2", withNewcomer(both, nothing)},
		"one arrives twice":             {"fail avoidable=1", withNewcomer(confirm, func(s *story, n int) { confirm(s, n); confirm(s, n) })},
		"an apology in its place":       {"fail unexpected=1", withNewcomer(confirm, func(s *story, n int) { s.send(customer(n), "Something went wrong", "Sorry") })},
		"what only some get may come":   {"pass", withNewcomer(invoiceForOdd, both)},
		"what only some get need not":   {"pass", withNewcomer(invoiceForOdd, confirm)},
		"it does not replace the other": {"fail lost=1", withNewcomer(invoiceForOdd, invoice)},
		"a list of names repeats":       {"pass", withNewcomer(byName, byName)},
		"the language depends on $N":    {"pass", withNewcomer(inTwoLanguages, inTwoLanguages)},
	}.judge(t, Settings{})
}
