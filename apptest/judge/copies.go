package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
)

// checkCopies finds the emails that somebody got more than once, whether a customer or not.
func checkCopies(r *facts.Run) (all []finding) {
	for _, d := range r.Arrived() {
		all = append(all, copiesOf(r, d)...)
	}
	for _, e := range facts.Filter(facts.Unpromised(r), func(e *facts.Email) bool { return len(e.Copies) > 1 }) {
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
	{"may-have-several-causes", func(r *facts.Run, e *facts.Email) bool { return !facts.SentOnce(r, e) }},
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
		class := unavoidable
		what := result.MailUnavoidable
		c := because(manyUnavoidable, whyUnavoidable(a, b))
		if r.FollowsHeldReply(a) {
			class = afterLongWait
			c.detail = "it was sent again after a long wait for a reply"
		} else if !r.Unavoidable(a, b) {
			class = avoidable
			what = result.MailAvoidable
			c = whyAgain(r, d.Copies[:i], b)
		} else if facts.QueuedTwice(r, d.Copies[:i], b) {
			class = queuedTwice
			what = result.MailAvoidable
			c = inCase(r, facts.RecipientOf(a), because(enqueuedTwice, "it was sent again, although neither the reply, nor the sender, nor the record of the send was lost"))
			c = c.formerly(manyUnavoidable)
		}
		if who := whoRepeated(a, b); class == avoidable && who != "" {
			c.detail += "; " + who
		}
		byClock := what == result.MailAvoidable && facts.StepMayHaveRepeated(r.Model, r.Record, d, a, b)
		if byClock {
			c = because(repeated, "it was sent again after a step of the fake clock").as(duplicatedByClock).formerly(c.id)
		}
		if at := slices.IndexFunc(all, func(f finding) bool { return f.id == c.id && f.byClock == byClock }); at >= 0 {
			all[at].n++
		} else {
			f := findingIn(r, d, class, c, what)
			f.byClock = byClock
			f.mail.Next = quoteLog(r, facts.WindowOfCopies(r, a, b))
			all = append(all, f)
		}
	}
	return all
}

const (
	acceptedAndRepeated = "it had been accepted, and was sent again"
	afterLaterFailure   = acceptedAndRepeated + " after a later email of its sender failed"
)

// whyAgain says what was seen of an avoidable duplicate. It names a cause only if the record proves it.
func whyAgain(r *facts.Run, earlier []facts.Attempt, second facts.Attempt) cause {
	first := earlier[len(earlier)-1]
	if c, explains := whyOrderedTwice(r, first, second); explains {
		return c
	}
	end, ended := r.Senders.EndOf(first)
	ended = ended && end.At <= second.From
	stillRan := ended && end.Kind == facts.Terminated && r.Senders.StillRan(first, second)
	ended = ended && !stillRan
	rejectedBeside := facts.Filter(r.Attempts, func(a facts.Attempt) bool {
		return !a.Stored && a.Fault != "" && a.DotAt == 0 && facts.SameTransaction(a, first)
	})
	otherChannel := facts.Filter(failedBetween(r, first, second), func(a facts.Attempt) bool {
		return a.Recipient == first.Recipient && facts.IsSMS(a.Subject) != facts.IsSMS(first.Subject)
	})
	failedLater := failedAfter(r, first, second)
	rival, hasRival := facts.Find(earlier, func(a facts.Attempt) bool { return fromRivals(r, a, second) })
	race := hasRival && facts.Since(second.From, first.To) < facts.RecordingTime
	switch {
	case first.Transport == "resend":
		return because(noKey, "the two attempts did not share an Idempotency-Key")
	case ended && end.Kind == facts.Killed && r.GotReply(first) && r.MovedOn(first, end.At):
		return because(batchRepeated, "it had been accepted, and its sender had begun a later email when it was killed")
	case ended && end.Kind == facts.Killed && r.GotReply(first) && r.LeftUnnoted(first, end.At):
		return because(batchRepeated, fmt.Sprintf("it had been accepted at least %s before its sender was killed in another email", About(facts.RecordingTime)))
	case len(r.Cases) > 0 && !race:
		return inCase(r, facts.RecipientOf(first), because(repeatedInOutage,
			"the fault allows one duplicate of an email in progress, or one for each queue in a row, and this is another"))
	case ended && end.Kind == facts.Terminated:
		c := because(noGracefulStop, "its sender got SIGTERM, and it was sent again")
		if abandoned := !r.GotReply(first) && (first.To == 0 || facts.Since(end.At, first.To) < facts.RecordingTime); abandoned {
			return c
		}
		return c.as(duplicatedAfterStop) // it may have finished the email, and noted it
	case ended:
		return because(repeated, "its sender ended, and it was sent again").formerly(batchRepeated)
	case first.PeerGone && stillRan: // the signal may have ended the attempt, or a timeout
		return because(repeated, "its sender got SIGTERM, closed the connection before the reply, and sent it again")
	case first.PeerGone:
		return because(shortTimeout, "the sender closed the connection before the reply, and the email was sent again")
	case len(rejectedBeside) > 0:
		return because(recipientsRepeated, "it was sent again after another of its recipients was rejected").after(rejectedBeside)
	case len(otherChannel) > 0:
		return because(channelRepeated, "it had arrived, and was sent again after this customer's message over "+otherChannel[0].Transport+" failed").after(otherChannel[:1])
	case hasRival:
		return because(twoSenders, fmt.Sprintf("two senders had it: [%s] and [%s]", r.Senders.Of(rival), r.Senders.Of(second))).formerly(repeated)
	case gaveUpWaiting(r, first, second):
		return because(shortTimeout, "its sender sent it again before the reply, and sent no further command on the first connection, not even QUIT")
	case len(failedLater) > 0 && repeatsBystander(r):
		return because(batchRepeated, afterLaterFailure).after(failedLater[:1])
	case len(failedLater) > 0 && describeSecondCopy(r, first, second) == acceptedAndRepeated:
		return because(repeated, afterLaterFailure).after(failedLater[:1])
	}
	return because(repeated, describeSecondCopy(r, first, second))
}

// describeSecondCopy is the detail of a duplicate whose cause is not known.
func describeSecondCopy(r *facts.Run, first, second facts.Attempt) string {
	opened, _, heldUp := r.Senders.LateGreeting(second)
	switch {
	case heldUp && opened < first.From:
		return "the later copy came on a connection that was opened before the other copy was sent, and had waited for its greeting"
	case first.To == 0, second.From < first.To:
		return "it was sent again before the earlier attempt had its reply"
	case r.Happened(first.From, second.From, facts.Paused):
		return "a process was paused, and the email was sent again after that"
	case r.Senders.BrokeAfterReply(first):
		return "it had been accepted, then the mail server closed the connection, and it was sent again"
	case first.Fault != "" && facts.Since(first.To, first.From) >= facts.RecordingTime:
		return "the reply came late, and the email was sent again after it"
	}
	return acceptedAndRepeated
}

// fromRivals reports whether two attempts came from two processes that were at work together. Two children, or two starts
// of one process, may follow each other, so some duplicate of the run must show them side by side.
func fromRivals(r *facts.Run, first, second facts.Attempt) bool {
	if !differentSenders(r, first, second) {
		return false
	}
	if r.Senders.Of(first).Process != r.Senders.Of(second).Process {
		return true
	}
	return slices.ContainsFunc(r.Arrived(), func(d facts.Delivery) bool {
		return len(d.Copies) > 1 && differentSenders(r, d.Copies[0], d.Copies[1]) && r.Senders.AtOnce(d.Copies[0], d.Copies[1])
	})
}

func differentSenders(r *facts.Run, a, b facts.Attempt) bool {
	one := r.Senders.Of(a)
	other := r.Senders.Of(b)
	return one.Process != "" && other.Process != "" && one != other
}

// gaveUpWaiting reports whether a sender left a slow attempt without closing its connection, and sent the email again.
func gaveUpWaiting(r *facts.Run, first, second facts.Attempt) bool {
	waited := second.From < first.To && facts.Since(second.From, first.From) >= time.Second
	return waited && r.Senders.Of(first) == r.Senders.Of(second) && r.Senders.LeftOpen(first)
}

func failedBetween(r *facts.Run, first, second facts.Attempt) []facts.Attempt {
	return facts.Filter(r.Attempts, func(a facts.Attempt) bool { return r.Disturbed(a) && a.From >= first.From && a.From <= second.From })
}

// failedAfter returns the attempts between two copies with which the thread of the first one failed.
func failedAfter(r *facts.Run, first, second facts.Attempt) []facts.Attempt {
	return facts.Filter(failedBetween(r, first, second), func(a facts.Attempt) bool {
		oneRequest := a.Session == first.Session && a.DotAt == first.DotAt
		isCopy := a.ID == first.ID || a.ID == second.ID
		return !isCopy && (oneRequest || r.SameThread(first, a))
	})
}

// repeatsBystander reports whether an email that had never failed itself was sent again after the failure of another.
// Only that proves a batch: the retry of any other email may have been queued twice.
func repeatsBystander(r *facts.Run) bool {
	return slices.ContainsFunc(r.Arrived(), func(d facts.Delivery) bool {
		bystander := len(d.Copies) > 1 && r.AttemptsOf(d)[0].Fault == ""
		return bystander && len(failedAfter(r, d.Copies[0], d.Copies[1])) > 0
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

// whyOrderedTwice explains an avoidable duplicate, if a repeat of its order does.
func whyOrderedTwice(r *facts.Run, first, second facts.Attempt) (cause, bool) {
	p, repeated := facts.LastRepeat(r.Repeats, facts.RecipientOf(first), second.From)
	knew := r.GotReply(first) && !facts.Misled(first) && !r.Interrupted(first, second)
	return because(orderDoubled, describeRepeat(p)), repeated && p.InPlaceOf == "" && knew
}
