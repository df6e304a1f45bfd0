package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"mailproof/internal/apptest/facts"
	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

const (
	sameKey        = "Send an Idempotency-Key with each email, and the same one in each attempt. Then Resend removes the duplicates."
	noDuplicates   = "To avoid the unavoidable duplicates too, use a provider that removes them by a key (Resend: Idempotency-Key), with the same key in each attempt."
	takenTwice     = "its job was taken twice, or queued twice"
	claimFirst     = "A sender must claim an email before it sends it, for example with SELECT … FOR UPDATE SKIP LOCKED, and for longer than sending can take."
	finishWhenTold = "After SIGTERM, take no new emails, finish those in progress, and note them as sent. Most job queues have a setting for this (graceful or warm shutdown)."
)

// checkCopies finds the emails that somebody got more than once, whether a customer or not.
func checkCopies(r *facts.Run) (all []finding) {
	for _, d := range r.Arrived() {
		all = append(all, copiesOf(r, d)...)
	}
	for _, e := range facts.Filter(r.Unpromised(), func(e *facts.Email) bool { return len(e.Copies) > 1 }) {
		if name := copyExemptions.find(r, e); name != "" {
			all = append(all, finding{exemption: name})
		} else {
			all = append(all, copiesOf(r, facts.Delivery{Promise: facts.AnyEmail(e.Recipient), Email: e})...)
		}
	}
	return all
}

// checkAvoidable is [checkCopies] for a run whose fault was not injected.
func checkAvoidable(r *facts.Run) []finding { return facts.Filter(checkCopies(r), of(avoidable)) }

// copyExemptions are for the emails of staff, of other people of an order, and of subscribers. Nothing says how
// many they should get, so equal emails are copies only if they cannot have a cause each.
var copyExemptions = exemptions[*facts.Email]{
	{"reported-for-customer", func(r *facts.Run, e *facts.Email) bool {
		return slices.ContainsFunc(r.Arrived(), func(d facts.Delivery) bool {
			return slices.Contains(e.With, d.Promise.Recipient) && d.Content.Text == e.Content.Text && len(d.Copies) >= len(e.Copies)
		})
	}},
	{"sent-by-clock", func(r *facts.Run, e *facts.Email) bool { return facts.FitsAny(r.Later, e.Shape) }},
	{"may-have-several-causes", func(r *facts.Run, e *facts.Email) bool { return !r.SentOnce(e) }},
	{"customer-ordered-again", func(r *facts.Run, e *facts.Email) bool {
		return slices.ContainsFunc(r.Repeats, func(p record.Repeat) bool { return p.From < e.Copies[1].To })
	}},
	{"id-given-again", func(r *facts.Run, e *facts.Email) bool {
		rolledBack := r.OrdersFailed() > 0 || r.WorkloadFailed != ""
		return rolledBack && len(r.Emails[e.Recipient]) > 1
	}},
	// A broken step excuses a copy for its own order, and nothing shows to which order such an email belongs.
	{"may-have-met-step", func(r *facts.Run, e *facts.Email) bool { return len(e.Copies) <= 1+len(r.Cases) }},
}

// copiesOf has one finding for each cause.
func copiesOf(r *facts.Run, d facts.Delivery) (all []finding) {
	for i := 1; i < len(d.Copies); i++ {
		a, b := d.Copies[i-1], d.Copies[i]
		class, what, c := unavoidable, reports.MailUnavoidable, because(manyUnavoidable, whyUnavoidable(a, b), noDuplicates)
		if !r.Unavoidable(a, b) {
			class, what, c = avoidable, reports.MailAvoidable, overHTTP(whyAgain(r, a, b), a, b)
		}
		byClock := class == avoidable && r.StepMayHaveRepeated(d, a, b)
		if byClock {
			c = clockDuplicate.formerly(c.id)
		}
		if at := slices.IndexFunc(all, func(f finding) bool { return f.id == c.id && f.byClock == byClock }); at >= 0 {
			all[at].n++
		} else {
			all = append(all, findingIn(r, d, class, c, what))
			all[len(all)-1].byClock = byClock
		}
	}
	return all
}

// whyAgain explains an avoidable duplicate.
func whyAgain(r *facts.Run, first, second facts.Attempt) cause {
	if c, explains := whyOrderedTwice(r, first, second); explains {
		return c
	}
	between := func(what ...facts.EventKind) bool { return r.Happened(first.From, second.From, what...) }
	rejected := func(a facts.Attempt) bool { return !a.Stored && a.Fault != "" && a.DotAt == 0 }
	// With several workers and an undisturbed first attempt, another worker may have sent the second.
	rivals := r.Copies > 1 && r.GotReply(first) && !between(facts.Killed)
	race := rivals && facts.Since(second.From, first.To) < facts.RecordingTime
	rejectedBeside := facts.Filter(r.Attempts, func(a facts.Attempt) bool { return rejected(a) && facts.SameTransaction(a, first) })
	end, _ := r.EndOfSender(first)
	const had = "the sender had the 250"
	switch {
	case first.Transport == "resend":
		return because(noKey, "the second attempt did not have the key of the first", sameKey)
	case endedInBatch(r, first, second):
		return because(batchRepeated, had+", and had gone on to other emails when it was interrupted", facts.NoteAtOnce)
	case len(r.Cases) > 0 && !race:
		return inCase(r, facts.RecipientOf(first), because(repeatedInOutage,
			"the fault allows one duplicate of an email in progress, or one for each queue in a row, and this is another",
			"Its job was queued or taken again; the evidence does not show which. "+r.IfAvoidable))
	case overlap(r, first, second), r.GotReply(first) && anyDuplicate(r, overlap), rivals:
		return because(twoSenders, takenTwice, claimFirst+" A cron job needs a lock. If a process never runs twice at once, say so with single: yes.")
	case between(facts.Terminated) && anyDuplicate(r, endedInBatch):
		return because(batchRepeated, "its sender got SIGTERM, and the whole batch was sent again", facts.NoteAtOnce)
	case end.Kind == facts.Terminated && end.At <= second.From:
		return because(noGracefulStop, "its sender got SIGTERM, and did not note it as sent", finishWhenTold)
	case !r.GotReply(first):
		return because(shortTimeout, "the sender did not wait for the reply",
			"Wait up to ten minutes after the end of an email (RFC 5321, 4.5.3.2.6); short limits are fine before that.")
	case between(facts.Killed):
		return because(batchRepeated, had+" long before it was killed", facts.NoteAtOnce)
	case len(rejectedBeside) > 0:
		return because(recipientsRepeated, "it was sent again to all recipients after one was rejected", "Send again only to the recipients that were rejected.").after(rejectedBeside)
	case between(facts.Paused):
		return because(shortTimeout, "its sender was paused before it had noted the 250, and the email was sent again after the pause", whichLimit(r, first, second))
	case first.Fault != "" && facts.Since(first.To, first.From) >= facts.RecordingTime:
		return because(shortTimeout, "the 250 came late, and the email was sent again after it", whichLimit(r, first, second))
	case len(failedBetween(r, first, second)) > 0 && bystanderRepeated(r):
		c := because(batchRepeated, had+", and sent it again after another email failed", facts.NoteEach)
		c = c.titled("When one email fails, others that had arrived are sent again").after(failedBefore(r, first, second))
		return afterOtherChannel(r, first, second, c)
	case r.SenderOf(first) != r.SenderOf(second) && anyDuplicate(r, (*facts.Run).AtOnce):
		return because(twoSenders, takenTwice, claimFirst+" Or let only one sender work at a time, under a lock.").formerly(repeated)
	}
	return because(repeated, had+", and nothing disturbed that attempt", "", ifRepeated...)
}

// whichLimit is the advice for a duplicate after a slow attempt. It leaves out the limits that the dialogue rules out.
func whichLimit(r *facts.Run, first, second facts.Attempt) string {
	const (
		look        = "Look for a time limit that is shorter than sending can take. "
		transaction = "if it is that of a transaction, the record of the 250 is rolled back."
	)
	sender := r.SenderOf(first)
	switch {
	case sender == facts.Sender{} || sender != r.SenderOf(second):
		return look + "If it is the job's lease, the job is taken twice; " + transaction
	case first.HTTP() || r.WentOn(first):
		return look + "The same sender sent the email again, after it had read the reply. If the limit is that of the job, the job is run again; " + transaction
	}
	return look + "The sender gave up that connection without another command, so it is probably the mail client's timeout: " +
		"wait up to ten minutes for the reply to an email (RFC 5321, 4.5.3.2.6)."
}

// overlap reports whether the second attempt began while the sender of the first still waited.
func overlap(r *facts.Run, first, second facts.Attempt) bool {
	return second.From < first.To && r.GotReply(first) && second.Session != first.Session
}

// anyDuplicate reports whether an avoidable duplicate of the run has some evidence.
func anyDuplicate(r *facts.Run, has func(r *facts.Run, first, second facts.Attempt) bool) bool {
	return slices.ContainsFunc(r.Arrived(), func(d facts.Delivery) bool {
		return len(d.Copies) > 1 && has(r, d.Copies[0], d.Copies[1]) && !r.Unavoidable(d.Copies[0], d.Copies[1])
	})
}

// endedInBatch reports whether the sender had gone on to other emails when a process was ended.
func endedInBatch(r *facts.Run, first, second facts.Attempt) bool {
	return r.Copies < 2 && r.GotReply(first) && slices.ContainsFunc(r.ProcessEvents, func(e facts.Event) bool {
		ended, between := e.Kind == facts.Killed || e.Kind == facts.Terminated, first.To < e.At && e.At <= second.From
		return ended && between && r.MovedOn(first, e.At)
	})
}

func failedBetween(r *facts.Run, first, second facts.Attempt) []facts.Attempt {
	return facts.Filter(r.Attempts, func(a facts.Attempt) bool { return r.Disturbed(a) && a.From >= first.From && a.From <= second.From })
}

// failedBefore is [failedBetween] without the two copies, and only for their recipient if that leaves any.
func failedBefore(r *facts.Run, first, second facts.Attempt) []facts.Attempt {
	all := facts.Filter(failedBetween(r, first, second), func(a facts.Attempt) bool { return a.ID != first.ID && a.ID != second.ID })
	if own := facts.Filter(all, func(a facts.Attempt) bool { return a.Recipient == first.Recipient }); len(own) > 0 {
		return own
	}
	return all
}

// bystanderRepeated reports whether the failure of one email can explain the duplicates of others. It cannot if
// only emails come twice that had failed themselves, and one of them although nothing failed after its first copy:
// that looks like a retry which is queued twice.
func bystanderRepeated(r *facts.Run) bool {
	twice := facts.Filter(r.Arrived(), func(d facts.Delivery) bool { return len(d.Copies) > 1 })
	bystander := func(d facts.Delivery) bool { return r.AttemptsOf(d)[0].Fault == "" }
	return slices.ContainsFunc(twice, bystander) || !slices.ContainsFunc(twice, func(d facts.Delivery) bool {
		return len(failedBetween(r, d.Copies[len(d.Copies)-2], d.Copies[len(d.Copies)-1])) == 0
	})
}

// whoRepeated says what the ledger shows about the sender of a duplicate, "" if nothing.
func whoRepeated(first, second facts.Attempt) string {
	switch {
	case first.Invocation != "" && first.Invocation == second.Invocation:
		return "the SDK repeated the request by itself"
	case first.Transport != second.Transport:
		return fmt.Sprintf("sent over %s, and again over %s", first.Transport, second.Transport)
	}
	return ""
}

// whyUnavoidable is the detail of a duplicate over an API whose sender could not know.
func whyUnavoidable(first, second facts.Attempt) string {
	who := whoRepeated(first, second)
	switch {
	case !first.HTTP():
		return who
	case facts.Misled(first):
		return fmt.Sprintf("it was stored, but the reply was %d; %s", first.Code, cmp.Or(who, "the request was repeated"))
	case !first.ReplyWritten && !first.PeerGone:
		return "the reply was lost; " + cmp.Or(who, "the request was repeated")
	}
	return who
}

// overHTTP puts the cause of an avoidable duplicate into the words of an API.
func overHTTP(c cause, first, second facts.Attempt) cause {
	if who := whoRepeated(first, second); who != "" {
		c.detail += "; " + who
	}
	if !first.HTTP() {
		return c
	}
	words := strings.NewReplacer("the 250", "the reply")
	c.detail, c.advice = words.Replace(c.detail), words.Replace(c.advice)
	if c.id == shortTimeout && first.PeerGone {
		c.advice = "This API has no idempotency key, so each request sends an email. Wait longer for the reply. Some SDKs repeat a request by themselves after their own time limit: raise it."
	}
	return c
}

// afterOtherChannel replaces the cause of a duplicate if what failed in between was the same customer's
// message on another channel.
func afterOtherChannel(r *facts.Run, first, second facts.Attempt, otherwise cause) cause {
	for _, a := range failedBetween(r, first, second) {
		if a.Recipient == first.Recipient && facts.IsSMS(a.Subject) != facts.IsSMS(first.Subject) {
			return cause{
				id:      channelRepeated,
				trigger: &a,
				detail:  "it had arrived, and was sent again after this customer's message over " + a.Transport + " failed",
				advice:  "Give the email and the SMS a job each, or note each as sent by itself, so that a retry repeats only the one that failed.",
			}
		}
	}
	return otherwise
}

// whyOrderedTwice explains an avoidable duplicate, if a repeat of its order does.
func whyOrderedTwice(r *facts.Run, first, second facts.Attempt) (cause, bool) {
	p, repeated := facts.LastRepeat(r.Repeats, facts.RecipientOf(first), second.From)
	knew := r.GotReply(first) && !facts.Misled(first) && !r.Interrupted(first, second)
	return because(orderDoubled, describeRepeat(p), uniqueKey), repeated && p.InPlaceOf == "" && knew
}
