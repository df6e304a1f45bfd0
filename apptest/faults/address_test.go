package faults

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/fakes/ledger"
)

func TestBadAddressRejectsTheFirstAMiddleAndTheLastRecipient(t *testing.T) {
	// c is the $EMAIL of an order.
	for name, c := range map[string]struct {
		recipients, want string
		orders           int
	}{
		"the customer first":     {"c a b", "c3 a5 b7", 8},
		"the customer last":      {"a b c", "a3 b5 c7", 8},
		"two recipients":         {"c a", "c3 a7", 8},
		"only other people":      {"a b d", "a3 b5 d7", 8},
		"a workload":             {"a b d", "a3 b5 d7", 0},
		"one recipient":          {"c", "", 8},
		"two emails to each":     {"c c", "", 8},
		"the same in a workload": {"a a", "", 0},
	} {
		t.Run(name, func(t *testing.T) {
			a, short := &Application{Orders: c.orders}, map[string]string{}
			for n := 1; n <= 8; n++ {
				for _, who := range strings.Fields(c.recipients) {
					address := fmt.Sprint(who, n, "@x.test")
					if who == "c" {
						address = application.File{}.Address(n)
					}
					short[address] = fmt.Sprint(who, n)
					a.Usual = append(a.Usual, ledger.Attempt{Recipient: address, Subject: fmt.Sprint("Note ", n)})
				}
			}
			var got []string
			for _, address := range firstMiddleLast(a.recipientsByOrder()) {
				got = append(got, short[address])
			}
			require.Equal(t, c.want, strings.Join(got, " "))
		})
	}
}
