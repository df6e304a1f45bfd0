package verify_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestOnlyAWithdrawalExplainsAReturnedMessage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		hasPeer                bool
		redelivered, withdrawn float64
		explained              bool
	}{
		"left to a peer":      {true, 12, 12, true},
		"no lane withdrew":    {true, 12, 0, false},
		"there is no peer":    {false, 12, 12, false},
		"returned over again": {true, 24, 24, false},
	} {
		w := newWorld(hold[0], hold[1])
		w.process("notifyd-1", "start")
		if c.hasPeer {
			w.process("notifyd-2", "start")
		}
		w.fault("refuse-rcpt", "smtp server", time.Second)
		for i := range 12 {
			w.mail(simName(i)).confirmed().claimed("notifyd-1.w1").try(refuse("451 later")).failed().claimed("notifyd-1.w1").try().sent()
		}
		w.rest()
		w.final.Counters[`notifyd_deliveries_total{lane="ticket",redelivered="true"}`] = c.redelivered
		w.final.Counters[`notifyd_returned_messages_total{lane="ticket"}`] = c.withdrawn
		found := slices.ContainsFunc(w.evaluate().Findings, func(f verify.Finding) bool { return f.Invariant == "messages-have-a-reason" })
		require.Equal(t, c.explained, !found, name)
	}
}

func TestOnlySeveralMonolithsMayReadARowMoreOftenThanItIsTried(t *testing.T) {
	t.Parallel()
	for _, hasPeer := range []bool{false, true} {
		w := newWorld(hold[0], hold[1])
		w.meta.Params[evidence.ParamSystem] = verify.Monolith
		w.process("monolithd-1", "start")
		if hasPeer {
			w.process("monolithd-2", "start")
		}
		w.mail(simName(0)).confirmed().claimed("monolithd-1.w1").try().sent()
		w.rest()
		w.final.Counters[`notifyd_deliveries_total{lane="ticket",redelivered="false"}`] = 3
		found := slices.ContainsFunc(w.evaluate().Findings, func(f verify.Finding) bool { return f.Invariant == "messages-have-a-reason" })
		require.Equal(t, hasPeer, !found)
	}
}
