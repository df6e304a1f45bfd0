package faults

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAKillHasEmailsAheadAndBehindAndLeavesCustomers(t *testing.T) {
	for customers := 5; customers <= 40; customers++ {
		before, plan := aroundKill(customers)
		require.True(t, plan.blocker && plan.pairs > 0 && plan.behind > 0, "%d customers: %+v", customers, plan)
		left := customers - before - 1 - 2*plan.pairs - plan.behind
		require.GreaterOrEqual(t, left, min(2, customers-4), "%d customers", customers)
	}
	before, plan := aroundKill(20)
	require.Equal(t, 10, before+2, "the email is in the middle, after a blocker and one ahead")
	require.Equal(t, 3, plan.pairs, "three senders can be blocked")
}

func TestABacklogTakesNoCustomerThatAnotherServiceNeeds(t *testing.T) {
	require.Equal(t, lineUp{blocker: true, behind: 2}, aroundOutage(8, 0))
	require.Equal(t, lineUp{blocker: true, behind: 1}, aroundOutage(7, 1))
	require.Zero(t, aroundOutage(8, 2))
}
