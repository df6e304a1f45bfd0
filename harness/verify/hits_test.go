package verify_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHitsCountEachEmailUnderTheFaultThatItMet(t *testing.T) {
	t.Parallel()
	w := newWorld("at-least-once", "plain")
	w.process("notifyd-2", "started")
	w.mail("before").delivered()
	w.mail("lost reply").confirmed().claimed("notifyd-1.w1").try(lost250).unclear().claimed("notifyd-1.w1").try().sent()
	killed := w.mail("killed").confirmed().claimed("notifyd-1.w1").try(lost250)
	spared := w.mail("of the other process").confirmed().claimed("notifyd-2.w1").try()
	w.process("notifyd-1", "killed")
	spared.sent()
	killed.after(simLease).claimed("notifyd-2.w1").try().sent()

	hits := w.rest().evaluate().Hits
	require.Equal(t, []int{1, 1}, []int{hits.Kill.Confirmed, hits.Kill.Duplicates})
	require.Equal(t, []int{1, 1, 1}, []int{hits.LostReply.Confirmed, hits.LostReply.LostReplies, hits.LostReply.Duplicates})
	require.Zero(t, hits.Overtaking.Confirmed)
}
