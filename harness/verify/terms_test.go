package verify_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

const worker = "notifyd-1.w1"

// asked is a message that another service has asked for by HTTP, and that waits.
func (w *world) asked(name string, terms evidence.Terms) *mail {
	delete(w.meta.Params, evidence.ParamSubject)
	m := w.mail(name)
	if m.key, terms.Way = "request:"+name, evidence.ByHTTP; terms.SMS {
		m.recipient = "+9991" + name[len(name)-4:] + "000"
	}
	o := m.op(evidence.OpNotify, evidence.OpOK)
	if o.Booking, o.Terms = "", terms; terms.SMS {
		o.Email = &evidence.Email{Headers: map[string]string{"From": "+15005550006"}, Text: "your code"}
	}
	return m.arrives()
}

// byTwilio is an attempt of an SMS.
func byTwilio(a *evidence.Attempt) {
	a.Transport, a.Reply, a.Sender, a.Texts = evidence.TransportSMS, "201"+a.Reply[3:], "+15005550006", []string{"your code", ""}
}

// withSMS confirms a booking that has both channels, and returns the SMS without its row.
func (m *mail) withSMS() *mail {
	delete(m.w.meta.Params, evidence.ParamSubject)
	sms := m.w.mail(m.booking + "-sms")
	sms.key, sms.recipient = m.key+":sms", "+99910000001"
	m.op("confirm", evidence.OpOK).Also = []evidence.Part{{Key: sms.key, Recipient: sms.recipient, Terms: evidence.Terms{SMS: true, Event: m.key}}}
	m.relayed().arrives().claimed(worker).try().sent()
	return sms
}

func (m *mail) unsubscribes(outcome evidence.OpOutcome) {
	o := m.op(evidence.OpUnsubscribe, outcome)
	o.Booking = ""
}

// behindBacklog lets 40 emails wait, and three urgent ones be claimed after so many of these.
func behindBacklog(w *world, after int) {
	w.mail("b1").delivered()
	var backlog, urgent []*mail
	for i := range 40 {
		backlog = append(backlog, w.asked(simName(i), evidence.Terms{}))
	}
	for i := range 3 {
		urgent = append(urgent, w.asked(simName(100+i), evidence.Terms{Urgent: true}))
	}
	w.pass(time.Second)
	for _, m := range append(append(backlog[:after:after], urgent...), backlog[after:]...) {
		m.claimed(worker).try().sent()
	}
}

// duringSMSOutage lets five tickets wait so long for a worker.
func duringSMSOutage(w *world, wait time.Duration) {
	began := w.now
	var tickets []*mail
	for i := range 5 {
		tickets = append(tickets, w.mail(simName(i)).confirmed())
	}
	w.pass(wait)
	for _, m := range tickets {
		m.claimed(worker).try().sent()
	}
	w.pass(2 * time.Second)
	w.fault("sms-provider-down", "SMS provider", time.Duration(w.now-began)).Harm = evidence.Breaking(evidence.Down, evidence.SMSProvider)
}

// besideRefusedNumbers lets three urgent SMS wait so long, during a fault that delays these recipients.
func besideRefusedNumbers(w *world, wait time.Duration, delays ...string) {
	w.meta.Invariants = []string{"untouched-on-time"}
	w.mail("b1").delivered()
	began := w.now
	var codes []*mail
	for i := range 3 {
		codes = append(codes, w.asked(simName(i), evidence.Terms{SMS: true, Urgent: true}))
	}
	w.pass(wait)
	for _, m := range codes {
		m.claimed(worker).try(byTwilio).sent()
	}
	f := w.fault("sms-sender-refused", "SMS provider", time.Duration(w.now-began))
	f.Harm, f.Delays = evidence.Breaking(evidence.Rejects, evidence.SMSProvider), delays
}

// leaver has got one campaign, and a second one waits.
func leaver(w *world) (first, second *mail) {
	w.mail("b1").delivered()
	first = w.campaign("spring", evidence.OpOK, "ann")[0].arrives().claimed(worker).try().sent()
	second = w.mail("ann2")
	second.key, second.campaign, second.recipient = "campaign:summer:ann", "summer", "ANN@customers.test"
	return first, second
}

func goldensOfTerms() []golden {
	beside := func(f func(w *world)) func(w *world) {
		return func(w *world) { w.mail("b1").delivered(); f(w) }
	}
	return slices.Concat(goldensOfTransactions(), []golden{
		{invariant: "delay-is-honoured", name: "sent at once", mode: hold, text: "before its send_after", build: beside(func(w *world) {
			w.asked("n1", evidence.Terms{SendAfter: w.wall().Add(time.Second)}).claimed(worker).try().sent()
		})},
		{invariant: "expiry-is-honoured", name: "the row has lost the expiry of its request", mode: hold, text: "after its request had expired", build: beside(func(w *world) {
			w.asked("n1", evidence.Terms{ExpiresAt: w.wall().Add(time.Second)}).after(3 * time.Second).claimed(worker).try().sent()
		})},
		{invariant: "urgent-goes-first", name: "one queue", mode: hold, text: "38 of the 40", build: func(w *world) { behindBacklog(w, 38) }},
		{invariant: "channels-are-independent", name: "emails wait for the SMS provider", mode: hold, text: "5 of 5", build: func(w *world) { duringSMSOutage(w, 2*time.Second) }},
		{invariant: "cancel-is-prompt", name: "a restart explains only its own time", mode: hold, text: "faults and backlogs explain 7", build: func(w *world) {
			w.meta.Invariants = []string{"cancel-is-prompt"}
			m := w.mail("b1").confirmed()
			m.op("cancel", evidence.OpOK)
			w.restarts("killed", time.Second, "notifyd-1")
			m.after(time.Minute).claimed(worker).try().sent()
		}},
		{invariant: "cancel-beats-schedule", name: "a reminder of a cancelled booking", mode: hold, text: "its cancellation was in Kafka 59", build: func(w *world) {
			w.meta.Invariants = []string{"cancel-beats-schedule"}
			ticket := w.mail("b1").delivered()
			reminder := ticket.reminder(false)
			ticket.cancelPublished()
			reminder.after(time.Minute).claimed(worker).try().sent()
		}},
		{invariant: "untouched-on-time", name: "codes wait for refused numbers", mode: hold, text: "3 of the 3 urgent SMS", build: func(w *world) {
			besideRefusedNumbers(w, 6*time.Second, "+1*")
		}},
		{invariant: "unsubscribe-is-honoured", name: "a later campaign", mode: hold, text: "before the campaign was submitted", build: func(w *world) {
			first, second := leaver(w)
			first.unsubscribes(evidence.OpOK)
			w.handOver("summer", evidence.OpOK, second)
			second.arrives().claimed(worker).try().sent()
		}},
		{invariant: "unsubscribe-is-honoured", name: "an email that waited", mode: hold, text: "after its recipient's unsubscribe", build: func(w *world) {
			first, second := leaver(w)
			w.handOver("summer", evidence.OpOK, second)
			second.arrives()
			first.unsubscribes(evidence.OpOK)
			second.after(2 * time.Second).claimed(worker).try().sent()
		}},
		{invariant: "nothing-lost", also: []string{"cancel-was-asked"}, name: "an unsubscribe stops a ticket", mode: hold, text: "nobody cancelled it", build: func(w *world) {
			first, _ := leaver(w)
			first.unsubscribes(evidence.OpOK)
			ticket := w.mail("b2")
			ticket.recipient = first.address()
			ticket.confirmed().cancelledSilently()
		}},
		{invariant: "nothing-lost", name: "the SMS of a booking has no row", mode: hold, text: "holds no row of it", build: func(w *world) { w.mail("b1").withSMS() }},
		{invariant: "nothing-lost", name: "a request has no row", mode: hold, text: "its request was accepted", build: beside(func(w *world) {
			o := w.mail("n1").op(evidence.OpNotify, evidence.OpOK)
			o.Booking, o.Terms.Way = "", evidence.ByKafka
		})},
		{invariant: "duplicates-explained", name: "an SMS has its own policy", mode: resend, text: "under policy at-most-once", build: beside(func(w *world) {
			w.meta.Params[evidence.ParamSMSPolicy] = "at-most-once"
			w.asked("n0001", evidence.Terms{SMS: true}).claimed(worker).try(byTwilio, lost250).unclear().claimed(worker).try(byTwilio).sent()
		})},
		{invariant: "content-and-recipient", name: "an SMS is cut off", mode: hold, text: `the text of attempt 2 has "your"`, build: beside(func(w *world) {
			w.asked("n0001", evidence.Terms{SMS: true}).claimed(worker).try(byTwilio).sent().lastTry.Texts[0] = "your"
		})},
		{invariant: "failures-have-a-cause", name: "an outage of the mail server does not excuse an SMS", mode: resend, text: "never reached", build: beside(func(w *world) {
			m := w.asked("n0001", evidence.Terms{SMS: true}).claimed(worker).cannotConnect().failed()
			m.claimed(worker).try(byTwilio).sent()
		})},
		{invariant: "mistakes-are-refused", name: "a repeat is a conflict", mode: hold, text: "a valid request was refused", build: beside(func(w *world) {
			o := w.asked("n1", evidence.Terms{}).claimed(worker).try().sent().op(evidence.OpNotify, evidence.OpFail)
			o.Booking, o.Code = "", 409
		})},
	})
}

func TestGoodHistoriesWithOtherMessagesPass(t *testing.T) {
	t.Parallel()
	for name, build := range map[string]func(w *world){
		"urgent ones overtake":        func(w *world) { behindBacklog(w, 8) },
		"emails go on":                func(w *world) { duringSMSOutage(w, 100*time.Millisecond) },
		"codes pass refused numbers":  func(w *world) { besideRefusedNumbers(w, time.Second, "+1*") },
		"the fault aims at the codes": func(w *world) { besideRefusedNumbers(w, 6*time.Second, "+999*") },
		"the fault delays everybody":  func(w *world) { besideRefusedNumbers(w, 6*time.Second) },
		"codes wait for an outage beside the refused numbers": func(w *world) {
			besideRefusedNumbers(w, 6*time.Second, "+1*")
			w.fault("sms-provider-down", "SMS provider", 5*time.Second).Harm = evidence.Breaking(evidence.Down, evidence.SMSProvider)
		},
		"late codes in a history that names no checks": func(w *world) {
			besideRefusedNumbers(w, 6*time.Second, "+1*")
			w.meta.Invariants = nil
		},
		"a ticket on both channels": func(w *world) {
			sms := w.mail("b1").withSMS()
			sms.arrives().claimed(worker).try(byTwilio).sent().booking = "b1"
			sms.lastTry.Reply = "201 b1"
		},
		"a delay, and then on time": func(w *world) {
			w.mail("b1").delivered()
			for i := range 20 {
				w.asked(simName(i), evidence.Terms{SendAfter: w.wall().Add(6 * time.Second)}).after(6 * time.Second).claimed(worker).try().sent()
			}
		},
		"an SMS again after a 500": func(w *world) {
			w.mail("b1").delivered()
			w.meta.Params[evidence.ParamSMSPolicy] = "at-least-once"
			m := w.asked("n0001", evidence.Terms{SMS: true}).claimed(worker).try(byTwilio, func(a *evidence.Attempt) { a.Reply, a.MessageID = "500 error", "<SM1>" })
			m.unclear().claimed(worker).try(byTwilio).sent()
		},
		"a reader leaves": func(w *world) {
			first, second := leaver(w)
			w.handOver("summer", evidence.OpOK, second)
			second.arrives()
			first.unsubscribes(evidence.OpOK)
			second.cancelledSilently()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(hold[0], hold[1])
			build(w)
			res := w.rest().evaluate()
			require.Equal(t, verify.Pass, res.Verdict, explain(res))
		})
	}
}

// On a busy machine, the clock of commits was 50 ms behind that of the ledger.
func TestADuplicateKeepsItsCauseIfItsCommitSeemsEarlier(t *testing.T) {
	t.Parallel()
	w := newWorld(resend[0], resend[1])
	m := w.mail("b1").confirmed().claimed(worker).try()
	w.process("notifyd-1", "killed")
	m.after(simLease + time.Second).claimed(worker).sent().after(50 * time.Millisecond).try()
	requirePass(t, w.rest().evaluate())
}

func TestARequestThatIsReadAfterItsSenderDiedExplainsADuplicate(t *testing.T) {
	t.Parallel()
	for transport, want := range map[string]verify.Verdict{"resend": verify.Pass, "smtp": verify.Fail} {
		for _, gone := range []bool{true, false} {
			w := newWorld(resend[0], resend[1])
			m := w.mail("b1").confirmed().claimed(worker).after(time.Millisecond)
			w.process("notifyd-1", "killed")
			m.after(150 * time.Millisecond).try(func(a *evidence.Attempt) { a.Transport, a.PeerGone = transport, gone })
			m.after(simLease + time.Second).claimed(worker).try().sent()
			res := w.rest().evaluate()
			require.Equal(t, want, res.Verdict, "%s, peer gone %v: %s", transport, gone, explain(res))
		}
	}
}

func TestAnExpiredMessageStaysUnknown(t *testing.T) {
	t.Parallel()
	for valid, want := range map[time.Duration]verify.Verdict{time.Second: verify.Pass, time.Hour: verify.Fail} {
		w := newWorld(resend[0], resend[1])
		w.mail("b0").delivered()
		m := w.asked("n1", evidence.Terms{ExpiresAt: w.wall().Add(valid)}).claimed(worker).try()
		w.process("notifyd-1", "killed")
		m.after(simLease + time.Second).unknown()
		res := w.rest().evaluate()
		require.Equal(t, want, res.Verdict, "valid for %s: %s", valid, explain(res))
	}
}
