package dlq

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

func TestRequestSelectsEmails(t *testing.T) {
	t.Parallel()
	f, err := Request{Type: "ticket", Reason: "451", OlderThan: "10m", Key: "k", Booking: "b"}.selection()
	require.NoError(t, err)
	require.Equal(t, delivery.DeadFilter{
		Type: string(contract.TicketConfirmation), Reason: "451", OlderThan: 10 * time.Minute, DedupeKey: "k", BookingID: "b",
	}, f)
	_, err = Request{All: true}.selection()
	require.NoError(t, err)
}

// A change that could affect more emails than intended is refused before it does
// anything: this operator has no database.
func TestInvalidRequestsChangeNothing(t *testing.T) {
	t.Parallel()
	valid := Request{Key: "k", Attempts: 1, Actor: "anna", Why: "test"}
	for name, change := range map[string]func(*Request){
		"no filter":         func(r *Request) { r.Key = "" },
		"unknown type":      func(r *Request) { r.Type = "fax" },
		"bad duration":      func(r *Request) { r.OlderThan = "soon" },
		"negative duration": func(r *Request) { r.OlderThan = "-1h" },
		"no actor":          func(r *Request) { r.Actor = "" },
	} {
		r := valid
		change(&r)
		_, err := Operator{}.Replay(t.Context(), r)
		require.ErrorIs(t, err, ErrInvalid, name)
		_, err = Operator{}.Discard(t.Context(), r)
		require.ErrorIs(t, err, ErrInvalid, name)
	}
	for _, r := range []Request{{Key: "k", Actor: "a", Attempts: -1}, {Key: "k", Actor: "a", Attempts: 1, Rate: -1}} {
		_, err := Operator{}.Replay(t.Context(), r)
		require.ErrorIs(t, err, ErrInvalid)
	}
	_, err := Operator{}.Discard(t.Context(), Request{Key: "k", Actor: "anna"})
	require.ErrorIs(t, err, ErrInvalid, "no reason")
	_, err = Operator{}.SendAgain(t.Context(), Request{Key: "k", Actor: "anna"})
	require.ErrorIs(t, err, ErrInvalid, "no reason")
	for _, limit := range []int{-1, maxList + 1} {
		_, err = Operator{}.List(t.Context(), Request{Limit: limit})
		require.ErrorIs(t, err, ErrInvalid)
	}
}
