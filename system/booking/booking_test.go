package booking

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/system/contract"
)

func TestDecide(t *testing.T) {
	t.Parallel()
	const conflicts = "conflict"
	nothing := func() *step { return nil }
	confirm := func(g int) func() *step {
		return func() *step { return &step{Confirmed, g, contract.BookingConfirmed} }
	}
	cancel := func(g int) func() *step {
		return func() *step { return &step{Cancelled, g, contract.BookingCancelled} }
	}
	reopen := func(g int) func() *step {
		return func() *step { return &step{Confirmed, g, contract.BookingReopened} }
	}
	for _, c := range []struct {
		name       string
		status     Status
		generation int
		op         Op
		seen       int
		want       func() *step
		err        string
	}{
		{"confirm a new one", New, 1, Confirm, 0, confirm(1), ""},
		{"confirm again", Confirmed, 1, Confirm, 0, nothing, ""},
		{"confirm a cancelled one", Cancelled, 1, Confirm, 0, nil, conflicts},
		{"confirm, late, after a reopen", Confirmed, 2, Confirm, 1, nil, conflicts},
		{"confirm a generation to come", New, 1, Confirm, 2, nil, conflicts},
		{"cancel a new one", New, 1, Cancel, 0, cancel(1), ""},
		{"cancel a confirmed one", Confirmed, 1, Cancel, 0, cancel(1), ""},
		{"cancel a reopened one without a generation", Confirmed, 2, Cancel, 0, nil, conflicts},
		{"cancel one in its third generation without it", Confirmed, 3, Cancel, 0, nil, conflicts},
		{"cancel a reopened one again without a generation", Cancelled, 2, Cancel, 0, nothing, ""},
		{"confirm a reopened one again without a generation", Confirmed, 2, Confirm, 0, nothing, ""},
		{"reopen a second time without a generation", Cancelled, 2, Reopen, 0, nil, conflicts},
		{"cancel again", Cancelled, 1, Cancel, 0, nothing, ""},
		{"cancel again, late, after a reopen", Confirmed, 2, Cancel, 1, nothing, ""},
		{"cancel the reopened one", Confirmed, 2, Cancel, 2, cancel(2), ""},
		{"cancel a generation to come", Confirmed, 1, Cancel, 2, nil, conflicts},
		{"reopen", Cancelled, 1, Reopen, 0, reopen(2), ""},
		{"reopen what was seen", Cancelled, 2, Reopen, 2, reopen(3), ""},
		{"reopen again", Confirmed, 2, Reopen, 0, nothing, ""},
		{"reopen again, late", Cancelled, 2, Reopen, 1, nothing, ""},
		{"reopen a new one", New, 1, Reopen, 0, nil, conflicts},
		{"reopen one never cancelled", Confirmed, 1, Reopen, 0, nil, conflicts},
		{"reopen the one that is open", Confirmed, 2, Reopen, 2, nil, conflicts},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			got, err := decide(Booking{Status: c.status, Generation: c.generation}, c.op, c.seen)
			if c.err == conflicts {
				var conflict *ConflictError
				require.ErrorAs(t, err, &conflict)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.want(), got)
		})
	}
}

func TestValidate(t *testing.T) {
	t.Parallel()
	good := Request{ID: "b-1", Recipient: "not-an-address", Seats: []string{"A1"}, Amount: "120.50", Currency: "EUR", Locale: "de-CH"}
	require.NoError(t, good.Validate(), "whether an address is good is not checked here")
	for field, change := range map[string]func(*Request){
		"id":        func(r *Request) { r.ID = "a:v2" },
		"id ":       func(r *Request) { r.ID = strings.Repeat("x", 101) },
		"recipient": func(r *Request) { r.Recipient = "  " },
		// A line break would become a header of its own.
		"recipient ": func(r *Request) { r.Recipient = "a@example.test\r\nBcc: b@example.test" },
		"name":       func(r *Request) { r.Name = "nul\x00" },
		"event":      func(r *Request) { r.Event = strings.Repeat("x", 501) },
		"locale":     func(r *Request) { r.Locale = "\xff" },
		"seats ":     func(r *Request) { r.Seats = []string{"A\n1"} },
		"amount":     func(r *Request) { r.Amount = "12,5" },
		"currency":   func(r *Request) { r.Currency = "" },
		"currency ":  func(r *Request) { r.Currency = "eur" },
	} {
		r := good
		change(&r)
		var invalid *InvalidError
		require.ErrorAs(t, r.Validate(), &invalid, field)
		require.Equal(t, strings.TrimSpace(field), invalid.Field)
	}
}

func TestKeysDoNotCollide(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		id := rapid.StringMatching(`[a-z0-9:v._-]{1,6}`)
		a, b := id.Draw(t, "a"), id.Draw(t, "b")
		ga, gb := rapid.IntRange(1, 3).Draw(t, "ga"), rapid.IntRange(1, 3).Draw(t, "gb")
		if !ValidID(a) || !ValidID(b) || a == b && ga == gb {
			return
		}
		require.NotEqual(t, contract.TicketKey(a, ga), contract.TicketKey(b, gb))
	})
}

func TestPastedAddressIsAccepted(t *testing.T) {
	t.Parallel()
	for _, recipient := range []string{"\tann@example.test\r\n", "an\u200bn@example.test"} {
		require.NoError(t, Request{Recipient: recipient}.Validate())
	}
}
