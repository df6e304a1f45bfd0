//go:build linux

package application

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"mailproof/fakes/ledger"
)

const (
	// customerName begins $EMAIL.
	customerName = "customer%d@"
	// usualDomain is reserved for examples. Resend refuses example.com itself, and some validators .test.
	usualDomain = "mail.example.com"
	// SMS begins the subject of a text message in [Mail.Ledger].
	SMS = "SMS: "
)

// areaCodes each have the numbers 555-0100 to 555-0199, which are kept for fiction, and which
// validators accept. There are enough for [MostOrders].
var areaCodes = []string{"202", "212", "213", "305", "312", "404", "415", "503", "617", "702", "713"}

// Phone is the number of the n-th customer, from 1 to [MostOrders].
func Phone(n int) string { return fmt.Sprintf("+1%s55501%02d", areaCodes[n/100%len(areaCodes)], n%100) }

// Address is $EMAIL of the n-th customer.
func (f File) Address(n int) string {
	return fmt.Sprintf(customerName, n) + cmp.Or(f.Domain, usualDomain)
}

// Number is $N of the customer with this address, 0 if it is none.
func Number(address string) (n int) {
	if _, err := fmt.Sscanf(address, customerName, &n); err != nil || n < 0 {
		return 0
	}
	return n
}

// CustomerVariables are those of the commands order and cancel.
func (f File) CustomerVariables(n int) map[string]string {
	return map[string]string{"N": strconv.Itoa(n), "EMAIL": f.Address(n), "PHONE": Phone(n)}
}

// Customer is $EMAIL for the $PHONE of an order. Any other recipient stays as it is.
func (f File) Customer(recipient string) string {
	area, last, ok := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(recipient, "whatsapp:"), "+1"), "55501")
	n, err := strconv.Atoi(last)
	if i := slices.Index(areaCodes, area); f.Order != "" && ok && err == nil && i >= 0 && len(last) == 2 && 100*i+n > 0 && 100*i+n <= MostOrders {
		return f.Address(100*i + n)
	}
	return recipient
}

// Addressee is whom the application has named in a row of [Mail.Ledger].
func Addressee(a ledger.Attempt) string {
	if n := Number(a.Recipient); n > 0 && a.Transport == "twilio" {
		return Phone(n)
	}
	return a.Recipient
}
