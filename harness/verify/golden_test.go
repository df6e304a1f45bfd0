package verify_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// Every life that the system's rules allow passes every invariant, alone and
// all of them in one run.
func TestGoodHistoriesPass(t *testing.T) {
	t.Parallel()
	for _, mode := range modes {
		policy, server := mode[0], mode[1]
		named := lives(policy, server)
		maps.Copy(named, affectedLives(policy, server))
		for _, name := range slices.Sorted(maps.Keys(named)) {
			t.Run(policy+"/"+server+"/"+name, func(t *testing.T) {
				t.Parallel()
				w := newWorld(policy, server)
				w.mail("first").delivered()
				named[name](w.mail("b1"))
				requirePass(t, w.rest().evaluate())
			})
		}
		t.Run(policy+"/"+server+"/all in one run", func(t *testing.T) {
			t.Parallel()
			w := newWorld(policy, server)
			for i, name := range slices.Sorted(maps.Keys(named)) {
				named[name](w.mail(simName(i)))
			}
			requirePass(t, w.rest().evaluate())
		})
	}
}

// The mail service reads a cancel before the confirmation, and before the customer's own is called.
func TestACancelThatOvertakesItsConfirmation(t *testing.T) {
	t.Parallel()
	evaluate := func(producer string, tried bool) (found []string) {
		w := newWorld("at-most-once", "plain")
		w.mail("first").delivered()
		m := w.mail("b1")
		overtaking := evidence.TopicRecord{Partition: 1, Key: m.key, Booking: m.booking, Type: "BookingCancelled", Producer: producer, Time: w.wall()}
		m.op("confirm", evidence.OpOK)
		m.relayed()
		if tried {
			m.arrives().claimed("notifyd-1.w1").try().sent()
		} else {
			m.change(map[string]string{"status": "CANCELLED", "cancel_requested": "true"})
		}
		w.pass(time.Second)
		m.op("cancel", evidence.OpOK)
		w.rest()
		for i := range w.final.Topic {
			w.final.Topic[i].Partition, w.final.Topic[i].Offset = 1, int64(i+1)
		}
		w.final.Topic = append(w.final.Topic, overtaking)
		for _, f := range w.evaluate().Findings {
			found = append(found, f.Invariant)
		}
		return found
	}
	require.Empty(t, evaluate("the harness", false))
	require.Subset(t, evaluate("", false), []string{"nothing-lost", "cancel-was-asked"}, "nobody had put the cancel there")
	require.Contains(t, evaluate("the harness", true), "cancel-is-honoured")
}

// The emails of a campaign are evaluated like those of bookings, by their own policy.
func TestGoodCampaignsPass(t *testing.T) {
	t.Parallel()
	for _, mode := range modes {
		for _, name := range slices.Sorted(maps.Keys(campaignLives())) {
			t.Run(mode[0]+"/"+mode[1]+"/"+name, func(t *testing.T) {
				t.Parallel()
				w := newWorld(mode[0], mode[1])
				w.mail("first").delivered()
				campaignLives()[name](w.campaign("spring", evidence.OpOK, "c1")[0])
				requirePass(t, w.rest().evaluate())
			})
		}
		t.Run(mode[0]+"/"+mode[1]+"/unknown to the client", func(t *testing.T) {
			t.Parallel()
			w := newWorld(mode[0], mode[1])
			w.mail("first").delivered()
			w.campaign("winter", evidence.OpOK, "c0")[0].arrives().claimed("notifyd-1.marketing-1").try().sent()
			// One of the two had been taken when the answer got lost.
			w.campaign("spring", evidence.OpUnknown, "c1", "c2")[0].arrives().claimed("notifyd-1.marketing-1").try().sent()
			requirePass(t, w.rest().evaluate())
		})
	}
}

func TestCampaignsAreCountedApart(t *testing.T) {
	t.Parallel()
	w := newWorld("at-least-once", "plain")
	w.mail("first").delivered()
	for i, m := range w.campaign("spring", evidence.OpOK, "c1", "c2", "c3", "c4") {
		campaignLives()[[]string{"delivered", "answer lost, held", "expired, one alert for all", "stopped before the claim"}[i]](m)
	}
	res := w.rest().evaluate()
	requirePass(t, res)
	require.Equal(t, verify.Counts{
		Confirmed: 1, Delivered: 1,
		Campaign: &verify.Counts{Confirmed: 4, Delivered: 2, Unknown: 1, Expired: 1, Cancelled: 1},
	}, res.Counts)
	require.Equal(t, 1, res.Latency.N, "a campaign's emails have no time at which they are due")
}

func requirePass(t require.TestingT, res verify.Result) {
	if res.Verdict == verify.Pass {
		for _, c := range res.Checked {
			require.Empty(t, c.Skipped, c.Name)
		}
		return
	}
	require.Fail(t, "a good history does not pass", explain(res))
}

func explain(res verify.Result) string {
	var b strings.Builder
	fmt.Fprintf(&b, "verdict %s\n", res.Verdict)
	for _, f := range res.Findings {
		fmt.Fprintf(&b, "%s %s %s: %s\n  %s\n", f.Verdict, f.Invariant, f.Key, f.Text, strings.Join(f.Timeline, "\n  "))
	}
	return b.String()
}

// golden is a minimal bad history: exactly one checker finds something.
type golden struct {
	invariant string
	also      []string // what cannot but be broken with it
	name      string
	mode      [2]string
	verdict   verify.Verdict
	text      string // part of the finding
	build     func(w *world)
	edit      func(w *world) // after the end was read
}

var (
	sameKey = [2]string{"idempotent", "deduplicating"}
	resend  = [2]string{"at-least-once", "plain"}
	hold    = [2]string{"at-most-once", "plain"}
)

func goldens() []golden {
	one := func(f func(m *mail)) func(w *world) {
		return func(w *world) { f(w.mail("b1")) }
	}
	delivered := one(func(m *mail) { m.delivered() })
	return slices.Concat(goldensOfTerms(), goldensOfLimits(), []golden{
		// well-formed-history
		{
			invariant: "well-formed-history", name: "two operations open", mode: hold, verdict: verify.HarnessError, text: "was open",
			build: one(func(m *mail) {
				m.delivered()
				o := *m.op("confirm", evidence.OpOK)
				m.w.add(evidence.Record{T: o.Return, Kind: evidence.KindOp, Op: &o})
			}),
		},
		{
			invariant: "well-formed-history", name: "log ends early", mode: hold, verdict: verify.HarnessError, text: "the log ends at",
			build: delivered, edit: func(w *world) { w.dropChange("SENT") },
		},
		{
			invariant: "well-formed-history", name: "a page of the ledger is missing", mode: sameKey, verdict: verify.HarnessError, text: "none (or more than one) of number 2",
			build: func(w *world) {
				m := w.mail("b1").delivered()
				m.w.pass(time.Millisecond)
				m.try() // the copy that nobody would see
				w.mail("b2").delivered()
			}, edit: func(w *world) { w.dropAttempt(2) },
		},
		{
			invariant: "well-formed-history", name: "the last page of the ledger is missing", mode: sameKey, verdict: verify.HarnessError, text: "2 attempts were collected, and the history holds 1",
			build: one(func(m *mail) { m.delivered().try() }), edit: func(w *world) {
				w.final.Counted = map[string]int64{evidence.CountedAttempts: 2}
				w.dropAttempt(2)
			},
		},
		{
			invariant: "well-formed-history", name: "an attempt twice", mode: hold, verdict: verify.HarnessError, text: "number 2",
			build: func(w *world) { w.mail("b1").delivered(); w.mail("b2").delivered().lastTry.ID = 1 },
		},
		{
			invariant: "well-formed-history", name: "the log was cut at a record", mode: hold, verdict: verify.HarnessError, text: "4 changes notify were collected, and the history holds 3",
			build: delivered, edit: func(w *world) {
				w.final.Counted = map[string]int64{"changes notify": 4, "changes booking": 2, "letters of a newer harness": 7}
			},
		},
		{
			invariant: "well-formed-history", name: "a change is missing in the middle", mode: hold, verdict: verify.HarnessError, text: "the log of notify holds 2 changes, and none (or more than one) of order 2",
			build: delivered, edit: func(w *world) {
				w.records = slices.DeleteFunc(w.records, func(r evidence.Record) bool { return r.Change != nil && r.Change.New["status"] == "SENDING" })
			},
		},
		{
			invariant: "well-formed-history", name: "the clock was set forward", mode: hold, verdict: verify.HarnessError, text: "1h0m0s during the run",
			build: func(w *world) {
				w.mail("b1").delivered()
				w.process("notifyd-1", "ready")
				w.records[len(w.records)-1].Process.Wall = w.wall().Add(time.Hour)
			},
		},
		{
			invariant: "well-formed-history", name: "the clock was set back", mode: hold, verdict: verify.HarnessError, text: "jumped by -1m0s",
			build: func(w *world) {
				w.process("notifyd-1", "ready")
				w.mail("b1").delivered()
				w.process("notifyd-2", "ready")
				w.records[len(w.records)-1].Process.Wall = w.wall().Add(-time.Minute)
			},
		},
		{
			invariant: "well-formed-history", name: "a row was not read", mode: hold, verdict: verify.HarnessError, text: "none was read at the end",
			build: delivered, edit: func(w *world) { w.final.Rows = nil },
		},
		{
			invariant: "well-formed-history", name: "a record was refused", mode: hold, verdict: verify.HarnessError, text: "refused a record",
			build: func(w *world) {
				w.mail("b1").delivered()
				w.add(evidence.Record{T: w.now, Kind: evidence.KindRefused, Refused: &evidence.Refused{Kind: evidence.KindOp, Reason: "no key"}})
			},
		},
		{
			invariant: "well-formed-history", name: "unreadable line", mode: hold, verdict: verify.HarnessError, text: "line ",
			build: func(w *world) { w.mail("b1").delivered(); w.add(evidence.Record{T: 0, Kind: evidence.KindNote}) },
		},
		{
			invariant: "well-formed-history", name: "deadline is no duration", mode: hold, verdict: verify.HarnessError, text: "send_deadline",
			build: delivered, edit: func(w *world) { w.meta.Params[evidence.ParamSendDeadline] = "soon" },
		},
		{
			invariant: "well-formed-history", name: "staleness is no duration", mode: hold, verdict: verify.HarnessError, text: "stale_after",
			build: delivered, edit: func(w *world) { w.meta.Params[evidence.ParamStaleAfter] = "old" },
		},
		{
			invariant: "well-formed-history", name: "an invariant that does not exist", mode: hold, verdict: verify.HarnessError, text: "exactly-once",
			build: delivered, edit: func(w *world) { w.meta.Invariants = []string{"nothing-lost", "exactly-once"} },
		},
		// assurance
		{
			invariant: "assurance", name: "no traffic", mode: hold, verdict: verify.Invalid, text: "minimum is 1",
			build: func(w *world) {}, edit: func(w *world) { w.final.Outbox, w.final.Topic = []evidence.OutboxLeft{}, []evidence.TopicRecord{} },
		},
		{
			invariant: "assurance", name: "no traffic and no floor", mode: hold, verdict: verify.Invalid, text: "no client made an operation",
			build: func(w *world) {}, edit: func(w *world) {
				w.meta.Minimums = evidence.Minimums{}
				w.final.Outbox, w.final.Topic = []evidence.OutboxLeft{}, []evidence.TopicRecord{}
			},
		},
		{
			invariant: "assurance", name: "fault without a witness", mode: hold, verdict: verify.Invalid, text: "nothing shows",
			build: func(w *world) { w.mail("b1").delivered(); w.fault("lose-250", "smtp server", 1).Witness = "" },
		},
		{
			invariant: "assurance", name: "fault that never struck", mode: hold, verdict: verify.Invalid, text: "took effect 0 times",
			build: func(w *world) { w.mail("b1").delivered(); w.fault("lose-250", "smtp server", 1).Count = 0 },
		},
		{
			invariant: "assurance", name: "fault that may have struck", mode: hold, verdict: verify.Invalid, text: "not known whether",
			build: func(w *world) {
				w.mail("b1").delivered()
				w.fault("lose-250", "smtp server", 1).Outcome = evidence.Indeterminate
			},
		},
		{
			invariant: "assurance", name: "too few faults", mode: hold, verdict: verify.Invalid, text: "0 faults were injected",
			build: delivered, edit: func(w *world) { w.meta.Minimums.Faults = 1 },
		},
		{
			invariant: "assurance", name: "a fault that took effect too rarely", mode: hold, verdict: verify.Invalid, text: "fault lose-250 took effect 1 times, the minimum is 500",
			build: func(w *world) { w.mail("b1").delivered(); w.fault("lose-250", "smtp server", 1) },
			edit:  func(w *world) { w.meta.Minimums.Injections = map[string]int{"lose-250": 500} },
		},
		{
			invariant: "assurance", name: "planned fault without a record", mode: hold, verdict: verify.Invalid, text: "kill was planned",
			build: delivered, edit: func(w *world) { w.meta.Params[evidence.ParamFaults] = "kill" },
		},
		{
			invariant: "assurance", name: "no cancel was acknowledged", mode: hold, verdict: verify.Invalid, text: "no cancel",
			build: one(func(m *mail) { m.delivered().op("cancel", evidence.OpUnknown) }),
		},
		{
			invariant: "assurance", name: "arrivals missing", mode: hold, verdict: verify.Invalid, text: "1 of 2 scheduled",
			build: delivered, edit: func(w *world) { w.meta.Params[evidence.ParamArrivals] = "2" },
		},
		{
			invariant: "assurance", name: "ledger not empty at the start", mode: hold, verdict: verify.Invalid, text: "start was not empty",
			build: func(w *world) {
				m := w.mail("b1")
				m.try(refuse("451 later"))
				w.pass(time.Second)
				m.delivered()
			},
		},
		{
			invariant: "assurance", name: "table not empty at the start", mode: hold, verdict: verify.Invalid, text: "table was not empty",
			build: delivered, edit: func(w *world) { w.dropChange("PENDING") },
		},
		{
			invariant: "assurance", name: "evidence of a named invariant is missing", mode: hold, verdict: verify.Invalid, text: "could not be evaluated",
			build: delivered, edit: func(w *world) {
				w.meta.Invariants = []string{"nothing-lost", "relay-complete"}
				w.final.Topic = nil
			},
		},
		// nothing-lost
		{
			invariant: "nothing-lost", name: "no row anywhere", mode: resend, text: "no row of it exists", build: func(w *world) {
				w.mail("b0").delivered()
				w.mail("b1").op("confirm", evidence.OpOK)
			}, edit: func(w *world) { w.meta.Invariants = []string{"nothing-lost"} },
		},
		{invariant: "nothing-lost", name: "event swallowed by the bridge", mode: resend, text: "holds no row", build: one(func(m *mail) {
			m.op("confirm", evidence.OpOK)
			m.relayed()
		})},
		{invariant: "nothing-lost", name: "unknown to the client, then lost", mode: resend, text: "holds no row", build: func(w *world) {
			w.mail("b0").delivered()
			m := w.mail("b1")
			m.op("confirm", evidence.OpUnknown)
			m.relayed()
		}},
		{invariant: "nothing-lost", name: "dead without a dead letter", mode: resend, text: "no message", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("550 5.1.1 no")).dead().letters = 0
		})},
		{invariant: "nothing-lost", name: "dead without an alert", mode: resend, text: "no alert", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("550 5.1.1 no")).dead().alerts = nil
		})},
		{invariant: "nothing-lost", name: "unknown without an alert", mode: hold, text: "no alert", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(lostBeforeStored).unknown().alerts = nil
		})},
		{invariant: "nothing-lost", name: "expired without an alert", mode: hold, text: "no alert", build: one(func(m *mail) {
			m.confirmed().expired()
		})},
		{invariant: "nothing-lost", also: []string{"cancel-was-asked"}, name: "cancelled before anybody asked for it", mode: hold, text: "before anybody", build: one(func(m *mail) {
			m.confirmed().settled("CANCELLED", nil).w.pass(time.Second)
			m.op("cancel", evidence.OpOK)
		})},
		{invariant: "nothing-lost", name: "expired before its time", mode: hold, text: "expires only at", build: one(func(m *mail) {
			m.confirmed().settled("EXPIRED", map[string]string{"expires_at": m.pg(time.Hour)}).alerts = []string{"expired"}
		})},
		{invariant: "nothing-lost", name: "expired, and had no time", mode: hold, text: "no expiry time", build: one(func(m *mail) {
			m.confirmed().settled("EXPIRED", nil).alerts = []string{"expired"}
		})},
		{invariant: "nothing-lost", name: "expired, and its time is none", mode: hold, text: "cannot be read", build: one(func(m *mail) {
			m.confirmed().settled("EXPIRED", map[string]string{"expires_at": "soon"}).alerts = []string{"expired"}
		})},
		{invariant: "nothing-lost", name: "a fresh event called too old", mode: hold, text: "is too old after", build: one(func(m *mail) {
			m.op("confirm", evidence.OpOK)
			m.relayed().change(map[string]string{"status": "EXPIRED"})
			m.alerts = []string{"stale"}
		})},
		{invariant: "nothing-lost", also: []string{"cancel-was-asked"}, name: "cancelled by nobody", mode: hold, text: "nobody cancelled", build: one(func(m *mail) {
			m.confirmed().settled("CANCELLED", nil)
		})},
		{invariant: "nothing-lost", name: "given up in the outbox, and a broker would take it", mode: hold, text: "no broker refuses", build: func(w *world) {
			lives("at-most-once", "plain")["dead in the outbox"](w.mail("b1"))
			w.mails[0].outbox.Bytes = 700
		}},
		{invariant: "nothing-lost", name: "parked, and anybody can read it", mode: hold, text: "anybody can read it", build: func(w *world) {
			w.mail("b0").delivered()
			m := w.mail("b1")
			m.op("confirm", evidence.OpOK)
			m.relayed().alerts = []string{"event-parked"}
		}},
		{invariant: "nothing-lost", name: "parked, and another's record was spoilt", mode: hold, text: "anybody can read it", build: func(w *world) {
			w.mail("b0").delivered()
			m := w.mail("b1")
			m.op("confirm", evidence.OpOK)
			m.relayed().alerts = []string{"event-parked"}
			w.fault("spoil-records", "topic booking.events", time.Second).Keys = []string{"ticket:b0"}
		}},
		{invariant: "nothing-lost", name: "dead in the outbox, no alert", mode: hold, text: "outbox row is dead", build: func(w *world) {
			lives("at-most-once", "plain")["dead in the outbox"](w.mail("b1"))
			w.mails[0].alerts = nil
		}},
		// duplicates-explained
		{invariant: "duplicates-explained", name: "held email sent again", mode: hold, text: "2 copies", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(lost250).unclear().claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "duplicates-explained", name: "a key that changed on the way", mode: sameKey, text: "2 copies", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(lost250).unclear().claimed("notifyd-1.w1").try().sent()
		})},
		// no-needless-send
		{invariant: "no-needless-send", name: "hidden by the server's memory", mode: sameKey, text: "knowing and recording the outcome of attempt 1", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try().unclear().claimed("notifyd-1.w1").try(known).sent()
		})},
		{invariant: "no-needless-send", name: "sent again because the server disconnected after its 250", mode: sameKey, text: "knowing and recording the outcome of attempt 1", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(hungUp).unclear().claimed("notifyd-1.w1").try(known).sent()
		})},
		{
			invariant: "no-needless-send", name: "sent again because the reply to the dot took as long as all else may", mode: sameKey, text: "knowing and recording the outcome of attempt 1",
			build: one(func(m *mail) {
				m.confirmed().claimed("notifyd-1.w1").try(slowly).unclear().claimed("notifyd-1.w1").try(known).sent()
			}),
			edit: func(w *world) {
				w.meta.Params[evidence.ParamSendDeadline], w.meta.Params[evidence.ParamReplyDeadline] = "1s", "1m"
			},
		},
		{invariant: "no-needless-send", also: []string{"dot-within-lease"}, name: "sent, and sent again", mode: sameKey, text: "knowing and recording the outcome of attempt 1", build: one(func(m *mail) {
			m.delivered().w.pass(time.Second)
			m.try(known)
		})},
		{invariant: "no-needless-send", also: []string{"dot-within-lease"}, name: "killed after the mark was committed", mode: sameKey, text: "knowing and recording the outcome of attempt 1", build: one(func(m *mail) {
			m.delivered().w.process("notifyd-1", "killed")
			m.w.pass(simLease)
			m.client = "notifyd-2.w1"
			m.try(known)
		})},
		{invariant: "no-needless-send", name: "woken past its lease, no check before the dot", mode: sameKey, text: "the outcome of attempt 2", build: one(func(m *mail) {
			w := m.w
			m.confirmed().claimed("notifyd-1.w1").try(known)
			late := m.lastTry
			w.process("notifyd-1", "paused")
			w.pass(simLease)
			m.claimed("notifyd-2.w1").try().sent()
			w.process("notifyd-1", "resumed")
			w.step()
			late.DotAt, late.To = w.now, w.now+1000
		})},
		// no-unrequested-email
		{invariant: "no-unrequested-email", name: "nobody asked for it", mode: hold, text: "nobody asked", build: func(w *world) {
			w.mail("b0").delivered()
			w.mail("b1").arrives().claimed("notifyd-1.w1").try().sent()
		}},
		{invariant: "no-unrequested-email", name: "its request failed", mode: hold, text: "definitely failed", build: func(w *world) {
			w.mail("b0").delivered()
			m := w.mail("b1")
			m.op("confirm", evidence.OpFail)
			m.arrives().claimed("notifyd-1.w1").try().sent()
		}},
		// sent-is-true
		{invariant: "sent-is-true", name: "cancelled, and delivered", mode: hold, text: "cancelled, and the customer has 1", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try()
			m.op("cancel", evidence.OpOK)
			m.settled("CANCELLED", nil)
		})},
		{invariant: "sent-is-true", name: "dead, and delivered", mode: hold, text: "dead, and the customer has 1", build: one(func(m *mail) {
			m.confirmed()
			for range 2 {
				m.claimed("notifyd-1.w1").try(refuse("451 later")).failed()
			}
			m.claimed("notifyd-1.w1").try(lost250).dead()
		})},
		{invariant: "sent-is-true", name: "arrived, and dead after the next attempt was rejected", mode: resend, text: "dead, and the customer has 1", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(lost250).unclear().claimed("notifyd-1.w1").try(refuse("550 5.1.1 no such user")).dead()
		})},
		// enough-delivered
		{
			invariant: "enough-delivered", name: "more excuses than faults", mode: hold, text: "2 must be delivered, and 1 were", build: func(w *world) {
				w.mail("b0").delivered()
				for _, name := range []string{"b1", "b2"} {
					w.mail(name).confirmed().claimed("notifyd-1.w1").try(refuse("550 5.1.1 no")).dead()
				}
			}, edit: func(w *world) { w.meta.Minimums.Undelivered = 1 },
		},
		{
			invariant: "campaign-delivered", name: "given up without a kill", mode: hold, text: "1 marketing emails were not delivered", build: func(w *world) {
				w.mail("b0").delivered()
				w.campaign("spring", evidence.OpOK, "r1")[0].arrives().claimed(worker).try(lostBeforeStored).unknown()
			}, edit: func(w *world) { w.meta.Invariants = []string{"campaign-delivered"} },
		},
		// on-time
		{invariant: "on-time", name: "waits while nothing is broken", mode: hold, text: "of the 30 tickets that no fault delays took 6.", build: func(w *world) {
			for i := range 30 {
				m := w.mail(simName(i)).confirmed()
				if i%10 == 0 {
					w.pass(6 * time.Second)
				}
				m.claimed("notifyd-1.w1").try().sent()
			}
		}},
		{invariant: "on-time", name: "one domain stalls, and the others wait", mode: hold, text: "of the 30 tickets that no fault delays took 6.", build: func(w *world) {
			for i := range 30 {
				m := w.mail(simName(i)).confirmed()
				if i%10 == 0 {
					w.pass(6 * time.Second)
				}
				m.claimed("notifyd-1.w1").try().sent()
			}
			w.fault("one-domain-stalls", "smtp server", time.Minute).Delays = []string{"*@stalled.test"}
		}},
		{invariant: "on-time", name: "three of a hundred are far too late", mode: hold, text: "3 tickets took longer than 15s, and no fault of the whole run can delay them; the late ones spent 100 % of their time in the queue", build: func(w *world) {
			w.meta.Params[verify.ParamFormat] = "3"
			for i := range 100 {
				m := w.mail(simName(i)).confirmed()
				if i%40 == 0 {
					w.pass(16 * time.Second)
				}
				m.claimed("notifyd-1.w1").try().sent()
			}
		}},
		{invariant: "on-time", name: "retries come late", mode: hold, text: "were due for attempt 2", build: func(w *world) {
			w.fault("refuse-rcpt", "smtp server", time.Second)
			for i := range 30 {
				m := w.mail(simName(i)).confirmed().claimed("notifyd-1.w1").try(refuse("451 later")).failed()
				w.pass(3 * time.Second)
				m.claimed("notifyd-1.w1").try().sent()
			}
		}},
		// failures-have-a-cause
		{invariant: "failures-have-a-cause", name: "broken off before the dot", mode: resend, text: "stage \"body\"", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(brokenOff).failed().claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "failures-have-a-cause", name: "broken off at a server that is only slow", mode: resend, text: "stage \"body\"", build: one(func(m *mail) {
			slow := func(a *evidence.Attempt) { a.Fault = "dot:delay" }
			m.confirmed().claimed("notifyd-1.w1").try(brokenOff, slow).failed().claimed("notifyd-1.w1").try(slow).sent()
		})},
		{invariant: "failures-have-a-cause", name: "never sent", mode: resend, text: "never reached the mail server", build: one(func(m *mail) {
			m.w.fault("refuse-rcpt", "smtp server", time.Second)
			m.confirmed().claimed("notifyd-1.w1").failed().claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "failures-have-a-cause", name: "never sent, while the sender had been rejected before", mode: resend, text: "never reached the mail server", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("530 5.7.0 authentication required"), nameless).spared(simDelays[0]).w.pass(simDelays[0] + 5*time.Millisecond)
			m.claimed("notifyd-1.w1").failed().claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "failures-have-a-cause", name: "postponed while the server is slow for others", mode: resend, text: "never reached the mail server", build: one(func(m *mail) {
			m.confirmed().postponed("*@stalled.test").claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "failures-have-a-cause", name: "given up long after a session was let go", mode: resend, text: "never reached the mail server", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1")
			held := evidence.Span{From: m.w.now, To: m.w.now + int64(500*time.Millisecond)}
			m.w.pass(2 * time.Second)
			m.w.fault("kill-while-held", "notifyd-1", 3*time.Second).Held = []evidence.Span{held}
			m.failed().claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "failures-have-a-cause", name: "another process was killed, another email rejected", mode: resend, text: "nothing from outside", build: func(w *world) {
			w.process("notifyd-1", "ready")
			w.mail("b0").confirmed().claimed("notifyd-1.w1").try(refuse("451 later")).failed().claimed("notifyd-1.w1").try().sent()
			m := w.mail("b1").confirmed().claimed("notifyd-1.w1").try(brokenOff)
			w.process("notifyd-2", "killed")
			m.failed().claimed("notifyd-1.w1").try().sent()
		}},
		// unknown-justified
		{invariant: "unknown-justified", name: "accepted, and its process was killed much later", mode: hold, text: "nothing kept the system from knowing", build: func(w *world) {
			w.mail("b0").delivered()
			m := w.mail("b1").confirmed().claimed("notifyd-1.w1").try()
			w.pass(2 * time.Second)
			w.process("notifyd-1", "killed")
			w.pass(simLease)
			m.unknown()
		}},
		{invariant: "unknown-justified", name: "claimed, and never sent, while the database had lost an answer", mode: hold, text: "nothing kept the system from knowing", build: func(w *world) {
			w.mail("b0").delivered()
			m := w.mail("b1").confirmed().claimed("notifyd-1.w1")
			w.fault("answer-lost-claim", "answers of Postgres", time.Millisecond)
			w.pass(simLease)
			m.unknown()
		}},
		{invariant: "unknown-justified", name: "refused, and called unknown", mode: hold, text: "nothing kept the system from knowing", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 later")).unknown()
		})},
		{invariant: "unknown-justified", name: "accepted, and called unknown while others lost their answer", mode: hold, text: "nothing kept the system from knowing", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try().unknown()
			m.w.fault("lose-250", "smtp server", time.Second)
		})},
		{invariant: "unknown-justified", name: "given up too early", mode: resend, text: "policy at-least-once sends again", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(lost250).unknown()
		})},
		// dead-justified
		{invariant: "dead-justified", name: "given up too early", mode: hold, text: "after 1 of 3", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 later")).dead()
		})},
		{invariant: "dead-justified", name: "a limit of its own", mode: hold, text: "after 1 of 3", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 later")).row["attempt_limit"] = "1"
			m.dead()
		})},
		{invariant: "dead-justified", name: "a last attempt that was never made", mode: hold, text: "never reached the mail server", build: one(func(m *mail) {
			m.w.fault("refuse-rcpt", "smtp server", time.Second)
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 later")).failed().claimed("notifyd-1.w1").try(refuse("451 later")).failed()
			m.claimed("notifyd-1.w1").dead()
		})},
		{invariant: "dead-justified", also: []string{"row-is-true"}, name: "the server was down at the last attempt", mode: hold, text: "an outage of the server", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 later")).failed().claimed("notifyd-1.w1").try(refuse("451 later")).failed()
			m.claimed("notifyd-1.w1").cannotConnect().dead()
		})},
		{invariant: "dead-justified", name: "dead letter of a delivered mail", mode: hold, text: "dead-letter queue holds", build: one(func(m *mail) {
			m.delivered().letters = 1
		})},
		{invariant: "dead-justified", name: "alert of an email that lives", mode: hold, text: "never was", build: one(func(m *mail) {
			m.delivered().alerts = []string{"mail-dead"}
		})},
		{invariant: "dead-justified", name: "alerted twice", mode: hold, text: "2 alerts for 1 deaths", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("550 no")).dead().alerts = []string{"mail-dead", "mail-dead"}
		})},
		// quiesced
		{invariant: "nothing-lost", name: "stalled", mode: hold, text: "stalled for", build: one(func(m *mail) {
			m.delivered()
			m.w.mail("b2").confirmed()
			m.w.pass(time.Minute)
		})},
		{invariant: "quiesced", name: "delivered and stalled", mode: hold, text: "stalled for", build: one(func(m *mail) {
			m.delivered()
			m.w.mail("b2").confirmed().claimed("notifyd-1.w1").try()
			m.w.pass(time.Minute)
		})},
		{invariant: "quiesced", name: "still moving", mode: hold, verdict: verify.Undecided, text: "still moving", build: one(func(m *mail) {
			m.delivered()
			m.w.mail("b2").confirmed()
		})},
		{invariant: "quiesced", name: "backlog is drained", mode: hold, verdict: verify.Undecided, text: "while others finish", build: one(func(m *mail) {
			m.confirmed()
			m.w.pass(time.Minute)
			m.w.mail("b2").delivered()
		})},
		{invariant: "nothing-lost", name: "an email that loops does not count as draining", mode: hold, text: "stalled for", build: func(w *world) {
			w.mail("b0").delivered()
			w.mail("b1").confirmed()
			w.pass(time.Minute)
		}},
		// retry-discipline
		{invariant: "retry-discipline", name: "tried again at once", mode: hold, text: "the delay is 200ms", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 later"))
			m.settled("FAILED", map[string]string{"unsettled": "0"}).claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "retry-discipline", name: "claimed before it was due", mode: hold, text: "before it was due", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 later"))
			m.settled("FAILED", map[string]string{"unsettled": "0", "next_attempt_at": m.pg(time.Minute)})
			m.w.pass(time.Second)
			m.claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "retry-discipline", name: "claimed before its campaign may be sent", mode: hold, text: "before its campaign may be sent", build: func(w *world) {
			w.mail("b0").delivered()
			m := w.campaign("spring", evidence.OpOK, "c1")[0]
			w.records[len(w.records)-1].Op.Campaign.SendAfter = w.wall().Add(time.Minute)
			m.arrives().claimed("notifyd-1.marketing-1").try().sent()
		}},
		{invariant: "retry-discipline", name: "put off for far longer than its delay", mode: hold, text: "put off for 1m0.", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 later"))
			m.settled("FAILED", map[string]string{"unsettled": "0", "next_attempt_at": m.pg(time.Minute + 2*time.Millisecond)})
			m.w.pass(time.Minute + 5*time.Millisecond)
			m.claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "retry-discipline", name: "tried after a permanent refusal", mode: hold, text: "permanent error", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("550 no")).failed().claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "retry-discipline", name: "tried too often", mode: hold, text: "attempt 4, 3 are allowed", build: one(func(m *mail) {
			m.confirmed()
			for range 3 {
				m.claimed("notifyd-1.w1").try(refuse("451 later")).failed()
			}
			m.claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "throttle-is-honoured", name: "tried again before it was asked to", mode: sameKey, text: "asked to wait for 2s", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(throttle(2 * time.Second)).spared(simDelays[0]).w.pass(time.Second)
			m.claimed("notifyd-1.w1").try(overHTTP).sent()
		})},
		{invariant: "throttle-is-honoured", name: "a refusal of the email names a time, and is not heeded", mode: sameKey, text: "asked to wait for 2s", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(throttle(2*time.Second), func(a *evidence.Attempt) { a.Reply = "503 service_unavailable" }).failed()
			m.claimed("notifyd-1.w1").try(overHTTP).sent()
		})},
		{invariant: "throttle-is-honoured", name: "the client goes on with other emails", mode: sameKey, text: "notifyd-1.w1 was asked by attempt 1 to wait for 4s", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(throttle(4 * time.Second)).spared(4 * time.Second).w.pass(2 * time.Second)
			m.w.mail("b2").confirmed().claimed("notifyd-1.w1").try(overHTTP).sent().w.pass(2 * time.Second)
			m.claimed("notifyd-1.w1").try(overHTTP).sent()
		})},
		{invariant: "throttle-is-honoured", name: "a throttle costs an attempt", mode: sameKey, text: "0 before the claim, 1 after it", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(throttle(100 * time.Millisecond)).failed()
			m.claimed("notifyd-1.w1").try(overHTTP).sent()
		})},
		{invariant: "throttle-is-honoured", name: "put off for an hour", mode: sameKey, text: "asked to wait for 100ms, and the email is put off for 1h0m0", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(throttle(100 * time.Millisecond)).spared(time.Hour).w.pass(time.Hour)
			m.claimed("notifyd-1.w1").try(overHTTP).sent()
		})},
		{invariant: "throttle-is-honoured", name: "dead of throttles", mode: sameKey, text: "2 before the claim, 3 after it, DEAD", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 later")).failed().claimed("notifyd-1.w1").try(refuse("451 later")).failed()
			m.claimed("notifyd-1.w1").try(throttle(100 * time.Millisecond)).dead()
		})},
		// single-flight
		{invariant: "single-flight", name: "lease of another ignored", mode: sameKey, text: "lease of token 1 lived", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(lost250)
			m.w.pass(time.Second)
			m.claimed("notifyd-2.w1").try(known).sent()
		})},
		{invariant: "single-flight", name: "token skipped", mode: hold, text: "token 5 after 0", build: one(func(m *mail) {
			m.confirmed().change(map[string]string{"status": "SENDING", "token": "5", "attempts": "1", "unsettled": "1", "locked_until": m.pg(simLease)})
			m.try().sent()
		})},
		{invariant: "single-flight", name: "token moved without a claim", mode: hold, text: "without a claim", build: one(func(m *mail) {
			m.delivered().change(map[string]string{"token": "0"})
		})},
		{invariant: "single-flight", name: "claimed and settled in one transaction", mode: hold, text: "in one transaction", build: delivered, edit: func(w *world) {
			for _, r := range w.records {
				if r.Change != nil && r.Change.New["status"] == "SENT" {
					r.Change.XID--
				}
			}
		}},
		// dot-within-lease
		{invariant: "dot-within-lease", name: "woken past its lease", mode: resend, text: "after its lease was over (token 1", build: one(func(m *mail) {
			resumedLate(m, simLease+2*time.Second)
		})},
		{invariant: "dot-within-lease", name: "sent, then claimed", mode: hold, text: "before any claim", build: one(func(m *mail) {
			m.confirmed().try()
			m.w.pass(time.Second)
			m.claimed("notifyd-1.w1").sent()
		})},
		{invariant: "dot-within-lease", name: "found to be sent, and sent once more without a claim", mode: resend, text: "after its row had become UNKNOWN", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(lost250).settled("UNKNOWN", nil).settled("SENT", nil)
			m.w.pass(2 * time.Second)
			m.try()
		})},
		// terminal-is-final
		{invariant: "terminal-is-final", name: "cancelled, then pending again", mode: hold, text: "CANCELLED is final", build: one(func(m *mail) {
			m.confirmed().cancelled().change(map[string]string{"status": "PENDING", "cancel_requested": "false"})
			m.claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "terminal-is-final", name: "replay undoes a cancel", mode: hold, text: "cancellation was asked for", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("550 no")).dead()
			m.op("cancel", evidence.OpOK)
			m.change(map[string]string{"cancel_requested": "true"})
			m.change(map[string]string{"status": "PENDING"})
			m.letters = 0
			m.settled("CANCELLED", nil)
		})},
		{invariant: "terminal-is-final", name: "unfinished row deleted", mode: hold, text: "deleted while it was PENDING", build: one(func(m *mail) {
			m.delivered()
			m.row["status"] = "PENDING"
			m.change(map[string]string{"status": "SENT"})
			b := m.w.mail("b2").confirmed()
			b.op("cancel", evidence.OpOK)
			b.deleted()
		})},
		// legal-transitions
		{invariant: "legal-transitions", name: "sent without a claim, back to pending", mode: hold, text: "SENDING → PENDING", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").settled("PENDING", nil).claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "legal-transitions", also: []string{"dot-within-lease"}, name: "born dead", mode: hold, text: "(no row) → SENT", build: one(func(m *mail) {
			m.op("confirm", evidence.OpOK)
			m.relayed().change(map[string]string{"status": "SENT"})
			m.try()
		})},
		// cancel-is-honoured
		{invariant: "cancel-is-honoured", name: "the retry ignores the flag", mode: hold, text: "it will be tried again", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 later"))
			m.op("cancel", evidence.OpOK)
			m.change(map[string]string{"cancel_requested": "true"})
			m.failed().settled("CANCELLED", nil)
		})},
		{invariant: "cancel-is-honoured", name: "the claim ignores the flag", mode: hold, text: "although its cancellation had been committed", build: one(func(m *mail) {
			m.confirmed().op("cancel", evidence.OpOK)
			m.change(map[string]string{"cancel_requested": "true"})
			m.claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "cancel-is-honoured", name: "an acknowledged cancel that never came", mode: hold, text: "knows nothing of it", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("550 no")).dead()
			m.op("cancel", evidence.OpOK)
		})},
		{invariant: "cancel-is-honoured", name: "a cancel that was parked, and anybody can read it", mode: hold, text: "anybody can read it", build: one(func(m *mail) {
			m.confirmed().op("cancel", evidence.OpOK)
			m.cancelled().alerts = []string{"event-parked"}
		})},
		// row-is-true
		{invariant: "row-is-true", name: "a claim that is not counted", mode: hold, text: "from 0 to 0", build: one(func(m *mail) {
			m.confirmed().change(map[string]string{"status": "SENDING", "token": "1", "locked_until": m.pg(simLease)})
			m.try().sent()
		})},
		{invariant: "row-is-true", name: "a refused attempt is taken back", mode: hold, text: "the row does not count it", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuseAfterDot("451 later")).spared(simDelays[0]).w.pass(simDelays[0])
			m.claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "row-is-true", name: "a refused connection counts as an attempt", mode: hold, text: "refused the connection of attempt 1, and the row counts it", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").cannotConnect().failed().claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "row-is-true", name: "attempts forgotten while it waits", mode: hold, text: "from 1 to 0", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 later")).failed().change(map[string]string{"attempts": "0"})
			m.claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "row-is-true", name: "sent before the dot", mode: hold, text: "SENT before", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").sent().w.pass(500 * time.Millisecond)
			m.try()
		})},
		{invariant: "row-is-true", name: "sent an hour ago", mode: hold, text: "SENT since", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try().settled("SENT", map[string]string{"sent_at": m.pg(-time.Hour)})
		})},
		// cancel-was-asked
		{invariant: "cancel-was-asked", name: "marked, and nobody cancelled", mode: hold, text: "nobody cancelled it", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").change(map[string]string{"cancel_requested": "true"})
			m.try().sent()
		})},
		{invariant: "cancel-was-asked", name: "a cancel of another booking", mode: hold, text: "nobody cancelled it", build: func(w *world) {
			w.mail("b2").confirmed().cancelled()
			m := w.mail("b1").confirmed().claimed("notifyd-1.w1")
			m.change(map[string]string{"cancel_requested": "true"})
			m.try().sent()
		}},
		{invariant: "cancel-was-asked", name: "an old cancel of a booking that was reopened", mode: hold, text: "nobody cancelled it", build: func(w *world) {
			w.mail("b1").confirmed().cancelled()
			m := w.mail("b1")
			m.key += ":v2"
			m.op("reopen", evidence.OpOK)
			m.relayed().outbox.EventID = "event-b1-v2"
			m.change(map[string]string{"id": "id-b1-v2", "status": "PENDING"})
			m.claimed("notifyd-1.w1")
			m.change(map[string]string{"cancel_requested": "true"})
			m.try().sent()
		}},
		// repeats-explained
		{
			invariant: "repeats-explained", name: "published twice", mode: hold, text: "was published 0 ms after",
			build: one(func(m *mail) { m.delivered().topic = 2 }), edit: func(w *world) { w.final.Topic[1].Producer = "" },
		},
		{
			invariant: "repeats-explained", name: "published again long before a kill", mode: hold, text: "no fault kept the relay",
			build: one(func(m *mail) {
				m.delivered().topic = 2
				m.w.pass(time.Minute)
				m.w.process("bookingd-1", "killed")
			}), edit: func(w *world) { w.final.Topic[1].Producer = "" },
		},
		// reported-status-is-true
		{invariant: "reported-status-is-true", name: "sent, and the customer hears nothing", mode: hold, text: `status is "pending"`, build: delivered, edit: reports("pending")},
		{invariant: "reported-status-is-true", name: "sent, and told cancelled", mode: hold, text: "should be too-late", build: one(func(m *mail) {
			m.delivered().op("cancel", evidence.OpOK)
		}), edit: reports("cancelled")},
		{invariant: "reported-status-is-true", name: "dead, and told sent", mode: hold, text: "should be failed", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("550 no")).dead()
		}), edit: reports("sent")},
		{invariant: "reported-status-is-true", name: "told cancelled too early", mode: hold, text: `status was "cancelled", and the mail server has 1`, build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").op("cancel", evidence.OpOK)
			m.op("ask", evidence.OpOK).Answer = "cancelled"
			m.change(map[string]string{"cancel_requested": "true"})
			m.try().sent()
		})},
		// no-crash
		{invariant: "no-crash", name: "no clean exit after SIGTERM", mode: hold, text: "notifyd-1 (pid 42)", build: func(w *world) {
			w.mail("b1").delivered()
			w.process("notifyd-1", "terminated")
			w.process("notifyd-1", "exited")
		}},
		{invariant: "no-crash", name: "ended by itself", mode: hold, text: "notifyd-1 (pid 42) ended by itself", build: func(w *world) {
			w.mail("b1").delivered()
			w.process("notifyd-1", "exited")
		}},
		{
			invariant: "no-crash", name: "a panic that was survived", mode: hold, text: "logged a panic",
			build: delivered, edit: func(w *world) { w.final.Logs[0].Panics = []string{"http: panic serving 127.0.0.1:1"} },
		},
		// logs-name-nobody
		{
			invariant: "logs-name-nobody", name: "an email in a log", mode: hold, text: "holds the content of an email",
			build: delivered, edit: func(w *world) { w.final.Logs[0].Content = []string{"Your ticket is confirmed"} },
		},
		{
			invariant: "logs-name-nobody", name: "an address in a log", mode: hold, text: "holds a recipient's address",
			build: delivered, edit: func(w *world) { w.final.Logs[0].Addresses = []string{"sent to b1@customers.test"} },
		},
		// alerts-are-true
		{invariant: "alerts-are-true", name: "an email that was never UNKNOWN", mode: hold, text: "it is UNKNOWN, and it never was", build: one(func(m *mail) {
			m.delivered().alerts = []string{"mail-unknown"}
		})},
		{
			invariant: "alerts-are-true", name: "a campaign of which nothing expired", mode: hold, text: "it is EXPIRED, and it never was",
			build: delivered, edit: func(w *world) { w.final.Alerts = []evidence.Alert{{Kind: "mail-expired", Key: "campaign:spring"}} },
		},
		// answers-are-kept
		{invariant: "answers-are-kept", name: "an acknowledged cancel that changed nothing", mode: hold, text: "the booking ends CONFIRMED", build: one(func(m *mail) {
			m.delivered().op("cancel", evidence.OpOK)
		}), edit: func(w *world) {
			for _, r := range w.records {
				if r.Change != nil && r.Change.Table == "public.bookings" {
					r.Change.New["status"] = "CONFIRMED"
				}
			}
		}},
		{invariant: "answers-are-kept", name: "not done, and done", mode: hold, text: "had not been confirmed", build: one(func(m *mail) {
			o := m.op("confirm", evidence.OpFail)
			m.relayed()
			o.Return = m.w.now + int64(time.Second) // the answer came after the commit
			m.w.pass(2 * time.Second)
			m.op("confirm", evidence.OpOK)
			m.arrives().claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "commands-are-true", name: "a wrong answer", mode: hold, text: "the manual says", build: one(func(m *mail) {
			m.op(evidence.OpCommand, evidence.OpOK)
			m.op(evidence.OpCommand, evidence.OpFail).Err = "the manual says otherwise"
			m.delivered()
		})},
		{invariant: "commands-are-true", name: "only errors, and nothing is broken", mode: hold, text: "the manual says", build: one(func(m *mail) {
			m.op(evidence.OpCommand, evidence.OpOK)
			m.op(evidence.OpCommand, evidence.OpUnknown).Err = "the manual says otherwise"
			m.delivered()
		})},
		{invariant: "lookups-wait", name: "the log is asked again at once", mode: hold, text: "3 requests", build: one(func(m *mail) {
			m.delivered()
			m.w.fault("provider-log-fails", "log of the mail server", time.Second).Early = 3
		})},
		{invariant: "mistakes-are-refused", name: "a NUL in a name", mode: hold, text: "was accepted", build: one(func(m *mail) {
			m.op("refusal", evidence.OpOK)
			m.op("refusal", evidence.OpFail).Err = "name was accepted"
			m.delivered()
		})},
		// counters-are-true
		{
			invariant: "counters-are-true", name: "a send that was not counted", mode: hold, text: "counts 0; the evidence holds 1 to 1",
			build: delivered, edit: func(w *world) { w.final.Counters[`notifyd_sends_total{lane="ticket",outcome="accepted"}`] = 0 },
		},
		{
			invariant: "counters-are-true", name: "an alert counted twice, after a kill", mode: hold, text: "counts 2; the evidence holds 0 to 1",
			build: one(func(m *mail) {
				m.confirmed().claimed("notifyd-1.w1").try(refuse("550 no")).dead().w.process("notifyd-1", "killed")
			}), edit: func(w *world) { w.final.Counters[`notifyd_alerts_total{kind="mail-dead"}`] = 2 },
		},
		// one-row-per-key
		{invariant: "one-row-per-key", name: "two rows for one event", mode: hold, text: "2 rows", build: one(func(m *mail) {
			m.delivered()
			m.row = nil
			m.op("cancel", evidence.OpOK)
			m.change(map[string]string{"id": "id-other", "status": "CANCELLED"})
		}), edit: func(w *world) {
			w.final.Rows[0].State, w.final.Rows[0].ProviderID = "sent", "b1"
			w.final.Reported = map[string]string{}
		}},
		// key-discipline
		{invariant: "key-discipline", name: "no Message-ID", mode: hold, text: "carries no Message-ID", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) { a.MessageID = "" }).sent()
		})},
		{invariant: "key-discipline", name: "Message-ID made anew", mode: hold, text: "has Message-ID", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuseAfterDot("451 later")).failed()
			m.claimed("notifyd-1.w1").try(func(a *evidence.Attempt) { a.MessageID = "<other@mailproof.test>" }).sent()
		})},
		{invariant: "key-discipline", name: "an API's id that changed", mode: hold, text: "has Message-ID", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuseAfterDot("500 oops"), overHTTP, func(a *evidence.Attempt) { a.MessageID = "<first@mailproof.test>" }).failed()
			m.claimed("notifyd-1.w1").try(overHTTP).sent()
		})},
		{invariant: "key-discipline", name: "bytes changed", mode: hold, text: "bytes of attempt 2 differ", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuseAfterDot("451 later")).failed()
			m.claimed("notifyd-1.w1").try(func(a *evidence.Attempt) { a.BodyHash = "other" }).sent()
		})},
		{invariant: "key-discipline", name: "no key in the email", mode: hold, text: "carries no dedupe key", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) { a.Key = "" }).sent()
		})},
		{invariant: "key-discipline", name: "two emails, one Message-ID", mode: hold, text: "is also that of", build: func(w *world) {
			w.mail("b1").delivered()
			w.mail("b2").confirmed().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) { a.MessageID = "<b1@mailproof.test>" }).sent()
		}},
		{invariant: "key-discipline", name: "two bookings, one key", mode: hold, text: "share one key", build: one(func(m *mail) {
			m.delivered().op("confirm", evidence.OpOK).Booking = "b2"
		})},
		// content-and-recipient
		{invariant: "content-and-recipient", name: "sent to another customer", mode: hold, text: "the customer is", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) { a.Recipient = "eve@customers.test" }).sent()
		})},
		{
			invariant: "content-and-recipient", name: "row of another booking", mode: hold, text: "names booking b9",
			build: delivered, edit: func(w *world) { w.final.Rows[0].Booking = "b9" },
		},
		{invariant: "content-and-recipient", name: "another booking's ticket", mode: hold, text: "the email is another's", build: func(w *world) {
			w.mail("b1").delivered()
			w.mail("b2").confirmed().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) { a.Subject = "Your ticket for Final of b1 is confirmed" }).sent()
		}},
		{invariant: "content-and-recipient", name: "another reader's offer", mode: hold, text: "should name c2@customers.test", build: func(w *world) {
			w.mail("b0").delivered()
			all := w.campaign("spring", evidence.OpOK, "c1", "c2")
			all[0].arrives().claimed("notifyd-1.marketing-1").try().sent()
			all[1].arrives().claimed("notifyd-1.marketing-1").try(func(a *evidence.Attempt) { a.Subject = "For c1@customers.test" }).sent()
		}},
		{invariant: "content-and-recipient", name: "a link that was escaped twice", mode: hold, text: `"%2540"`, build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) { a.Texts = []string{"Stop: http://x.test/?to=a%2540b.test"} }).sent()
		})},
		{invariant: "content-and-recipient", name: "another reader's link to unsubscribe", mode: hold, text: `does not contain "campaign%3Aspring%3Ac1"`, build: func(w *world) {
			w.mail("b0").delivered()
			w.campaign("spring", evidence.OpOK, "c1")[0].arrives().claimed("notifyd-1.marketing-1").try(func(a *evidence.Attempt) {
				a.Texts = []string{"Stop: https://x.test/?key=campaign%3Aspring%3Ac2"}
			}).sent()
		}},
		{invariant: "content-and-recipient", name: "half of the ticket", mode: hold, text: `the HTML of attempt 1 does not contain "R7-2"`, build: one(func(m *mail) {
			m.op("confirm", evidence.OpOK).Contains = []string{"R7-1", "R7-2"}
			m.relayed().arrives().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) {
				a.Texts = []string{"Seats: R7-1, R7-2", "<p>Seats: R7-1</p>"}
			}).sent()
		})},
		// provider-id-is-own
		{invariant: "provider-id-is-own", name: "the id of another email", mode: hold, text: `id "b2", which no accepted attempt`, build: func(w *world) {
			w.mail("b1").delivered()
			w.mail("b2").delivered()
		}, edit: func(w *world) { w.final.Rows[0].ProviderID = "b2" }},
		{invariant: "provider-id-is-own", name: "part of the right id", mode: hold, text: "no accepted attempt", build: delivered, edit: func(w *world) { w.final.Rows[0].ProviderID = "b" }},
		{invariant: "provider-id-is-own", name: "sent without an id", mode: hold, text: "holds no id", build: delivered, edit: func(w *world) { w.final.Rows[0].ProviderID = "" }},
		{invariant: "provider-id-is-own", name: "an id of a dead email", mode: hold, text: "row is dead and holds", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("550 no")).dead()
		}), edit: func(w *world) { w.final.Rows[0].ProviderID = "b1" }},
		// outbox-atomicity
		{
			invariant: "outbox-atomicity", name: "the orders' log is missing", mode: hold, verdict: verify.Invalid, text: "no changes of public.bookings were recorded",
			build: delivered, edit: func(w *world) {
				w.records = slices.DeleteFunc(w.records, func(r evidence.Record) bool { return r.Change != nil && r.Change.Database == "booking" })
			},
		},
		{invariant: "outbox-atomicity", name: "acknowledged without an outbox row", mode: hold, text: "holds no row", build: func(w *world) {
			w.mail("b0").delivered()
			m := w.mail("b1")
			m.op("confirm", evidence.OpOK)
			m.arrives().claimed("notifyd-1.w1").try().sent()
		}},
		{invariant: "outbox-atomicity", also: []string{"cancel-was-asked", "answers-are-kept"}, name: "failed, and an outbox row", mode: hold, text: "definitely failed", build: func(w *world) {
			w.mail("b0").delivered()
			m := w.mail("b1")
			m.op("confirm", evidence.OpFail)
			m.relayed().arrives().cancelledSilently()
		}},
		{invariant: "outbox-atomicity", name: "two transactions", mode: hold, text: "which wrote no outbox row", build: delivered, edit: func(w *world) {
			for _, r := range w.records {
				if r.Change != nil && r.Change.Table == "public.outbox" {
					r.Change.XID++
				}
			}
		}},
		// relay-complete
		{
			invariant: "relay-complete", name: "marked, and not in the topic", mode: hold, text: "marked published", build: one(func(m *mail) {
				m.delivered().topic = 0
			}), edit: func(w *world) { w.final.Topic = []evidence.TopicRecord{} },
		},
		{invariant: "relay-complete", name: "never published", mode: hold, text: "never published", build: one(func(m *mail) {
			m.delivered()
			m.topic, m.outbox.Published = 0, false
		}), edit: func(w *world) { w.final.Topic = []evidence.TopicRecord{} }},
		{invariant: "relay-complete", name: "a later event overtook", mode: hold, text: "overtook", build: one(func(m *mail) {
			m.delivered()
		}), edit: func(w *world) {
			later := w.final.Outbox[0]
			later.EventID = "event-cancel"
			w.final.Outbox = append(w.final.Outbox, later)
			w.final.Topic[0].Offset = 1
			w.final.Topic = append(w.final.Topic, evidence.TopicRecord{Offset: 0, EventID: "event-cancel", Key: later.Key})
		}},
		// campaigns
		{invariant: "nothing-lost", name: "mail of an accepted campaign without a row", mode: resend, text: "campaign was accepted, and", build: func(w *world) {
			w.mail("b0").delivered()
			w.campaign("spring", evidence.OpOK, "c1", "c2")[0].arrives().claimed("notifyd-1.marketing-1").try().sent()
		}},
		{invariant: "nothing-lost", name: "mail of an accepted campaign without a row, and a stop that hides it", mode: resend, text: "campaign was accepted, and", build: func(w *world) {
			w.mail("b0").delivered()
			w.campaign("spring", evidence.OpOK, "c1", "c2")[0].arrives().claimed("notifyd-1.marketing-1").try().sent()
			w.stop("spring", evidence.OpOK)
		}},
		{invariant: "nothing-lost", name: "expired campaign without an alert", mode: resend, text: "EXPIRED, and no alert", build: func(w *world) {
			w.mail("b0").delivered()
			w.campaign("spring", evidence.OpOK, "c1")[0].arrives().expired()
		}},
		{invariant: "nothing-lost", also: []string{"cancel-was-asked"}, name: "campaign email cancelled, and nobody stopped it", mode: resend, text: "nobody cancelled", build: func(w *world) {
			w.mail("b0").delivered()
			w.campaign("spring", evidence.OpOK, "c1")[0].arrives().cancelledSilently()
			w.campaign("winter", evidence.OpOK, "c2")[0].arrives().cancelledSilently()
			w.stop("winter", evidence.OpOK)
		}},
		{invariant: "duplicates-explained", name: "campaign email twice, held by its policy", mode: resend, text: "under policy at-most-once", build: func(w *world) {
			w.mail("b0").delivered()
			w.campaign("spring", evidence.OpOK, "c1")[0].arrives().claimed("notifyd-1.marketing-1").try(lost250).unclear().claimed("notifyd-1.marketing-1").try().sent()
		}},
		{invariant: "no-unrequested-email", name: "campaign that definitely was not taken", mode: resend, text: "request definitely failed", build: func(w *world) {
			w.mail("b0").delivered()
			w.campaign("winter", evidence.OpOK, "c0")[0].arrives().claimed("notifyd-1.marketing-1").try().sent()
			w.campaign("spring", evidence.OpFail, "c1")[0].arrives().claimed("notifyd-1.marketing-1").try().sent()
		}},
		{invariant: "sent-is-true", name: "stopped, and delivered", mode: resend, text: "cancelled, and the customer has 1", build: func(w *world) {
			w.mail("b0").delivered()
			m := w.campaign("spring", evidence.OpOK, "c1")[0].arrives().claimed("notifyd-1.marketing-1").try()
			w.stop("spring", evidence.OpOK)
			m.cancelledSilently()
		}},
		{invariant: "stop-is-honoured", name: "claimed after the stop", mode: resend, text: "after the stop of campaign spring", build: func(w *world) {
			w.mail("b0").delivered()
			m := w.campaign("spring", evidence.OpOK, "c1")[0].arrives()
			w.stop("spring", evidence.OpOK)
			w.pass(2 * time.Second)
			m.claimed("notifyd-1.marketing-1").try().sent()
		}},
		{invariant: "expiry-is-honoured", name: "claimed after it had expired", mode: resend, text: "claimed 2.", build: func(w *world) {
			w.mail("b0").delivered()
			m := w.campaign("spring", evidence.OpOK, "c1")[0]
			m.change(map[string]string{"status": "PENDING", "expires_at": m.pg(time.Second)})
			w.pass(3 * time.Second)
			m.claimed("notifyd-1.marketing-1").try().sent()
		}},
		{invariant: "expiry-is-honoured", name: "the row has forgotten the expiry", mode: resend, text: "after its campaign had expired", build: func(w *world) {
			w.mail("b0").delivered()
			m := w.campaign("spring", evidence.OpOK, "c1")[0]
			w.records[len(w.records)-1].Op.Campaign.ExpiresAt = w.wall().Add(time.Second)
			w.pass(3 * time.Second)
			m.arrives().claimed("notifyd-1.marketing-1").try().sent()
		}},
		{invariant: "dead-justified", name: "given up too early after a replay", mode: hold, text: "DEAD after 2 of 3", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("550 no")).dead()
			m.change(map[string]string{"status": "PENDING", "attempt_limit": "3"})
			m.letters = 0
			m.claimed("notifyd-1.w1").try(refuse("451 later")).dead()
		})},
		{invariant: "sent-is-true", name: "DEAD although it arrived, then replayed", mode: resend, text: "became DEAD when", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(lost250).unclear().claimed("notifyd-1.w1").try(refuse("550 no")).dead()
			m.change(map[string]string{"status": "PENDING"})
			m.letters = 0
			m.claimed("notifyd-1.w1").try().sent()
		})},
		{invariant: "quiesced", name: "campaign that stands still", mode: resend, text: "stalled for", build: func(w *world) {
			w.mail("b0").delivered()
			w.campaign("spring", evidence.OpOK, "c1")[0].arrives().claimed("notifyd-1.marketing-1").try()
			w.pass(time.Minute)
		}},
		// queue-conservation
		{
			invariant: "queue-conservation", name: "stuck in the dead-letter worker", mode: hold, text: "1 messages, 0 ready",
			build: delivered, edit: func(w *world) { w.final.Queues[1].Messages = 1 },
		},
		{
			invariant: "queue-conservation", name: "a dead letter that cannot be read", mode: hold, text: "0 could be read",
			build: delivered, edit: func(w *world) { w.final.Queues[2].Messages = 1 },
		},
		// quorum-queues
		{
			invariant: "quorum-queues", name: "no dead-letter exchange", mode: hold, text: "has no x-dead-letter-exchange",
			build: delivered, edit: func(w *world) {
				w.final.Queues[0].Name = "q.notify.ticket"
				w.final.Queues[0].DeadLettering = &evidence.DeadLettering{}
			},
		},
		{
			invariant: "quorum-queues", name: "a retry that never returns", mode: hold, text: "not to notify.x",
			build: delivered, edit: func(w *world) {
				w.final.Queues[0].Name = "q.notify.retry.5m"
				w.final.Queues[0].DeadLettering = &evidence.DeadLettering{Exchange: "notify.dlx"}
			},
		},
		{
			invariant: "quorum-queues", name: "at-least-once without reject-publish", mode: hold, text: "can lose dead letters",
			build: delivered, edit: func(w *world) {
				w.final.Queues[0].Name = "q.notify.ticket"
				w.final.Queues[0].DeadLettering = &evidence.DeadLettering{Exchange: "notify.dlx", Strategy: "at-least-once"}
			},
		},
		{
			invariant: "quorum-queues", name: "a classic queue", mode: hold, text: "not a quorum queue",
			build: delivered, edit: func(w *world) { w.final.Queues[0].Type = "classic" },
		},
		{
			invariant: "quorum-queues", name: "one member", mode: hold, text: "has 1 members",
			build: delivered, edit: func(w *world) { w.final.Queues[0].Members = 1 },
		},
		{
			invariant: "quorum-queues", name: "no leader", mode: hold, text: "has no leader",
			build: delivered, edit: func(w *world) { w.final.Queues[2].Leader = "" },
		},
		// sweeper-explained
		{
			invariant: "sweeper-explained", name: "a rescue without a fault", mode: hold, text: "counts 2",
			build: delivered, edit: func(w *world) { w.final.Counters[`sweeper_rescues_total{cause="lease"}`] = 2 },
		},
		{
			invariant: "sweeper-explained", name: "a rescue and a fault that explains none", mode: hold, text: "counts 2",
			build: func(w *world) { w.mail("b1").delivered(); w.fault("lose-250", "smtp server", 1) },
			edit:  func(w *world) { w.final.Counters[`sweeper_rescues_total{cause="lease"}`] = 2 },
		},
		{invariant: "sweeper-explained", name: "recovered after a fault that was over before", mode: hold, text: "no fault can have taken its message", build: one(func(m *mail) {
			m.w.fault("leader-killed", "RabbitMQ leader of q.notify.ticket", time.Second)
			m.w.pass(time.Second)
			m.confirmed().w.pass(time.Second)
			m.change(map[string]string{"rescues": "1"})
			m.claimed("notifyd-1.w1").try().sent()
		})},
		// messages-have-a-reason
		{
			invariant: "messages-have-a-reason", name: "a message that comes again at once", mode: hold, text: "delivered 200 messages",
			build: delivered, edit: func(w *world) { w.final.Counters[`notifyd_deliveries_total{lane="ticket"}`] = 200 },
		},
		{
			invariant: "messages-have-a-reason", name: "each retry gives its message back", mode: hold, text: "12 messages were given back to the broker, for 12 retries",
			build: func(w *world) {
				w.fault("refuse-rcpt", "smtp server", time.Second)
				for i := range 12 {
					w.mail(simName(i)).confirmed().claimed("notifyd-1.w1").try(refuse("451 later")).failed().claimed("notifyd-1.w1").try().sent()
				}
			},
			edit: func(w *world) { w.final.Counters[`notifyd_deliveries_total{lane="ticket",redelivered="true"}`] = 12 },
		},
		// provider-breach
		{invariant: "provider-breach", name: "accepted and thrown away", mode: hold, verdict: verify.Pass, text: "lost by the mail server", build: func(w *world) {
			w.mail("b0").delivered()
			lives("at-most-once", "plain")["thrown away by the server"](w.mail("b1"))
		}},
		{invariant: "provider-breach", name: "refused and kept", mode: hold, verdict: verify.Pass, text: "duplicated by the mail server", build: one(func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) { a.Reply, a.Breach = "451 4.3.0 later", true }).failed()
			m.claimed("notifyd-1.w1").try().sent()
		})},
	})
}

// reports changes what the customer of the only booking is told.
func reports(status string) func(w *world) {
	return func(w *world) { w.final.Reported[w.mails[0].key] = status }
}

// Of two operations that were on their way together either may have come last.
func TestCancelBesideItsConfirm(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	m := w.mail("b1")
	confirm := m.op("confirm", evidence.OpOK)
	m.relayed().arrives().cancelled()
	confirm.Return = w.now + int64(time.Second)
	w.records[0].T, w.records[0].Op.Client = confirm.Return, "another client"
	w.mail("b2").delivered()
	w.pass(time.Second)
	requirePass(t, w.rest().evaluate())
}

// A server that refuses a recipient sees no key. After a booking was reopened its customer
// expects two emails, and each refusal must count for its own.
func TestRefusalsOfAReopenedBooking(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	w.mail("b0").delivered()
	first := w.mail("b1").confirmed().claimed("notifyd-1.w1")
	first.op("cancel", evidence.OpUnknown)
	w.mail("b2").confirmed().cancelled()
	second := w.mail("b1")
	second.key += ":v2"
	second.op("reopen", evidence.OpOK)
	second.relayed().outbox.EventID = "event-b1-v2"
	second.change(map[string]string{"id": "id-b1-v2", "status": "PENDING"})
	second.claimed("notifyd-2.w1")
	first.try(refuse("550 no such user")).dead()
	second.try(refuse("451 later")).failed()
	second.claimed("notifyd-1.w1").try(refuse("550 no such user")).dead()
	requirePass(t, w.rest().evaluate())
}

// The claim of the first email stays open until its lease is over.
func TestRefusalBesideAClaimThatNeverDialled(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	w.mail("b0").delivered()
	first := w.mail("b1").confirmed().claimed("notifyd-1.w1")
	w.process("notifyd-1", "killed")
	first.op("cancel", evidence.OpOK)
	first.change(map[string]string{"cancel_requested": "true"})
	second := w.mail("b1")
	second.key += ":v2"
	second.op("reopen", evidence.OpOK)
	second.relayed().outbox.EventID = "event-b1-v2"
	second.change(map[string]string{"id": "id-b1-v2", "status": "PENDING"})
	second.claimed("notifyd-2.w1").try(refuse("550 no such user")).dead()
	w.pass(simLease)
	first.unknown()
	requirePass(t, w.rest().evaluate())
}

// A reply whose lines have different codes may mean that a kept connection is dead. The client
// opens a new one at once, for the same claim and not for another one.
func TestAnUnreadableReplyIsRedialled(t *testing.T) {
	t.Parallel()
	unreadable := func(a *evidence.Attempt) { refuse("424 4.0.0 not now")(a); a.Fault = "rcpt:alter-mismatch" }
	w := newWorld("at-least-once", "plain")
	w.mail("b1").confirmed().claimed("notifyd-1.w1").try(unreadable).try().sent()
	requirePass(t, w.rest().evaluate())

	w = newWorld("at-least-once", "plain")
	w.mail("b1").confirmed().claimed("notifyd-1.w1").try(unreadable).claimed("notifyd-1.w1").try().sent()
	require.True(t, slices.ContainsFunc(w.rest().evaluate().Findings, func(f verify.Finding) bool { return f.Invariant == "retry-discipline" }))
}

// Only the harness and what a fault ordered may end a process.
func TestEndsThatTheHarnessOrdered(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	w.mail("b1").delivered()
	w.process("notifyd-1", "terminated")
	w.process("notifyd-1", "exited")
	w.records[len(w.records)-1].Process.Detail = "exit status 0"
	w.process("bookingd-1", "exited")
	exit := w.records[len(w.records)-1].Process
	exit.PID, exit.Detail = 43, "signal: killed"
	w.fault("relay.after-publish", "bookingd", time.Second)
	requirePass(t, w.rest().evaluate())
}

// An event whose mark a fault prevented is published again.
func TestRepeatsThatAFaultExplains(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(w *world){
		"killed": func(w *world) { w.process("bookingd-1", "killed") },
		"kafka":  func(w *world) { w.fault("kill-kafka", "kafka", time.Millisecond) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld("at-most-once", "plain")
			m := w.mail("b1")
			m.op("confirm", evidence.OpOK)
			m.relayed()
			fault(w)
			m.arrives().claimed("notifyd-1.w1").try().sent().topic = 2
			w.rest().final.Topic[1].Producer = ""
			w.final.Topic[1].Time = w.wall()
			requirePass(t, w.evaluate())
		})
	}
}

func TestAFaultExplainsARecoveryBehindItsLateMessage(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	m := w.mail("b1").confirmed()
	w.pass(time.Second)
	w.fault("stall", "postgres", time.Second)
	w.pass(time.Second)
	m.change(map[string]string{"published_at": m.pg(0)})
	m.change(map[string]string{"rescues": "1"})
	m.claimed("notifyd-1.w1").try().sent()
	requirePass(t, w.rest().evaluate())
}

// dropChange removes the log's change to a status, as if it had never been
// counted.
func (w *world) dropChange(status string) {
	w.records = slices.DeleteFunc(w.records, func(r evidence.Record) bool {
		return r.Change != nil && r.Change.New["status"] == status
	})
	orders := map[string]int64{}
	for _, r := range w.records {
		if r.Change != nil {
			orders[r.Change.Database]++
			r.Change.Order = orders[r.Change.Database]
		}
	}
}

// dropAttempt removes a page of the ledger.
func (w *world) dropAttempt(ids ...int64) {
	w.records = slices.DeleteFunc(w.records, func(r evidence.Record) bool {
		return r.Attempt != nil && slices.Contains(ids, r.Attempt.ID)
	})
}

func (m *mail) deleted() {
	w := m.w
	w.step()
	order := w.next("notify")
	w.add(evidence.Record{T: w.now, Kind: evidence.KindChange, Change: &evidence.Change{
		Database: "notify", Table: "public.notifications", Op: "DELETE", XID: uint64(order), Order: order, CommitAt: w.wall(), Old: m.row,
	}})
	m.row = nil
}

func (m *mail) cancelledSilently() { m.settled("CANCELLED", nil) }

// No golden history can break duplicates-explained alone under at-least-once: a copy without an
// excuse is a needless send too. So it is seen beside that one.
func TestCopyWithoutExcuseIsFoundUnderResend(t *testing.T) {
	t.Parallel()
	w := newWorld(resend[0], resend[1])
	m := w.mail("b1").delivered()
	w.pass(time.Second)
	m.try()
	res := w.rest().evaluate()
	require.Equal(t, verify.Fail, res.Verdict)
	var texts []string
	for _, f := range res.Findings {
		if f.Invariant == "duplicates-explained" {
			texts = append(texts, f.Text)
		}
	}
	require.Len(t, texts, 1, explain(res))
	require.Contains(t, texts[0], "copy 2 of 2 (attempt 2) has no cause")
}

func TestBadHistoriesAreFound(t *testing.T) {
	t.Parallel()
	for _, g := range goldens() {
		t.Run(g.invariant+"/"+g.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(g.mode[0], g.mode[1])
			g.build(w)
			w.rest()
			if g.edit != nil {
				g.edit(w)
			}
			res := w.evaluate()
			found := map[string]bool{}
			for _, f := range res.Findings {
				found[f.Invariant] = true
			}
			if g.invariant != "failures-have-a-cause" {
				delete(found, "failures-have-a-cause") // it sees the same from another side
			}
			want := map[string]bool{g.invariant: true}
			for _, name := range g.also {
				want[name] = true
			}
			require.Equal(t, want, found, explain(res))
			i := slices.IndexFunc(res.Findings, func(f verify.Finding) bool { return f.Invariant == g.invariant })
			require.Contains(t, res.Findings[i].Text, g.text)
			verdict := cmp.Or(g.verdict, verify.Fail)
			require.Equal(t, verdict, res.Verdict, explain(res))
			require.Equal(t, verdict, res.Findings[0].Verdict)
			if k := res.Findings[0].Key; k != "" && verdict != verify.HarnessError {
				require.NotEmpty(t, res.Findings[0].Timeline)
			}
		})
	}
}

func TestEveryCheckerHasABadHistory(t *testing.T) {
	t.Parallel()
	covered := map[string]bool{}
	for _, g := range goldens() {
		covered[g.invariant] = true
	}
	for _, name := range verify.Names() {
		require.True(t, covered[name], name)
	}
}
