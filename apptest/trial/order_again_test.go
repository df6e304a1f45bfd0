package trial

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/record"
)

func TestAReturningCustomerTakesANumberThatNobodyElseUses(t *testing.T) {
	require.Equal(t, []record.Repeat{
		{Order: record.Order{Email: "a"}, When: record.AfterSuccess, InPlaceOf: "b"},
		{Order: record.Order{Email: "c"}, When: record.AfterEmail, InPlaceOf: "d"},
	}, planRepeats(customerReturns, []string{"a", "b", "c", "d", "e"}))
}
