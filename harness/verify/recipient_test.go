package verify_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/verify"
)

func TestOnlyAStrayCharacterJustifiesADeadAddress(t *testing.T) {
	t.Parallel()
	for recipient, want := range map[string]verify.Verdict{
		"an\u200bna@customers.test": verify.Pass,
		"'anna@customers.test'":     verify.Pass,
		"“anna”@customers.test":     verify.Pass,
		"anna@customers.test/":      verify.Pass,
		"o'neil+a@customers.test":   verify.Fail,
		"zoë@bücher.test":           verify.Fail,
	} {
		w := newWorld(modes[0][0], modes[0][1])
		w.mail("first").delivered()
		m := w.mail("b1")
		m.recipient = recipient
		m.confirmed().claimed("notifyd-1.w1").dead()
		require.Equal(t, want, w.rest().evaluate().Verdict, recipient)
	}
}

func TestAPastedAddressMayBeStripped(t *testing.T) {
	t.Parallel()
	w := newWorld(modes[0][0], modes[0][1])
	m := w.mail("b1")
	m.recipient = "anna@customers.test\u00a0"
	m.confirmed()
	m.recipient = "anna@customers.test"
	m.claimed("notifyd-1.w1").try().sent()
	requirePass(t, w.rest().evaluate())
}
