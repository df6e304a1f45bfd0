package booking

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func TestABookingThatIsTooLargeForItsTicketIsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	long := strings.Repeat("é", 201)
	manySeats := slices.Repeat([]string{"Block A, row 17"}, 100)
	for field, change := range map[string]func(*Request){
		"name":   func(r *Request) { r.Name = long },
		"event":  func(r *Request) { r.Event = long },
		"seats":  func(r *Request) { r.Seats = []string{"A1", long} },
		"seats ": func(r *Request) { r.Seats = make([]string, 101) },
		"seats  ": func(r *Request) {
			r.Seats = manySeats
			r.Channels = []contract.Channel{contract.Email, contract.SMS}
			r.Phone = "+15550000000"
		},
	} {
		r := request("b1")
		change(&r)
		_, _, err := f.service.Create(t.Context(), r)
		var invalid *InvalidError
		require.ErrorAs(t, err, &invalid, field)
		require.Equal(t, strings.TrimSpace(field), invalid.Field)
	}

	largest := request("b1")
	largest.Event = strings.Repeat("é", 200)
	largest.Seats = manySeats
	largest.Phone = "+15550000000" // without the channel SMS, it is not used
	_, created, err := f.service.Create(t.Context(), largest)
	require.NoError(t, err)
	require.True(t, created)
}

func TestTheRepeatOfALargeBookingOfAnEarlierReleaseFindsIt(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	r := request("b1")
	_, _, err := f.service.Create(t.Context(), r)
	require.NoError(t, err)
	r.Event = strings.Repeat("x", 300)
	_, _, err = f.service.Create(t.Context(), r)
	require.ErrorAs(t, err, new(*InvalidError))

	_, err = f.pool.Exec(t.Context(), `UPDATE bookings SET event = $1`, r.Event)
	require.NoError(t, err)
	b, created, err := f.service.Create(t.Context(), r)
	require.NoError(t, err)
	require.False(t, created)
	require.Equal(t, r.Event, b.Event)
}
