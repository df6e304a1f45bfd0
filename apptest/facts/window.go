package facts

import (
	"math"
	"slices"
	"time"
)

// Window is the time in which what an application does may be about one email. It ends when the next fault is
// injected into a step, a service or a process: what follows may be about that one. The rules of the mail server do
// not end it, because they are one fault that meets many emails at once.
type Window struct {
	Recipient   string
	From, Until int64
	// Processes have handled the email. It is empty if none is known.
	Processes []string
}

// endless is the end of a window that no fault follows.
const endless = math.MaxInt64

// logDelay is how much later than it was written a line of a log may be read.
const logDelay = 500 * time.Millisecond

// Has reports whether an instant is in the window.
func (w Window) Has(at int64) bool { return w.From <= at && at < w.Until }

// Ends reports whether the window ends before the run does.
func (w Window) Ends() bool { return w.Until != endless }

// WindowOfLoss begins with a missing email's last attempt, or else with its fault or its order.
func WindowOfLoss(r *Run, recipient string, attempts []Attempt) Window {
	own, _ := r.CaseOf(recipient)
	return windowOf(r.Record, r.History, recipient, LostAt(r.Record, recipient, attempts), own, processesOf(r.Senders, attempts))
}

// WindowOfStop begins with the fault after which all sending stopped.
func WindowOfStop(r *Run, recipient string) Window {
	stop := StopOf(r)
	return windowOf(r.Record, r.History, recipient, stop.At, stop.Case, SendingProcesses(r.Model, r.Record))
}

// WindowOfCopies begins with the first of two copies, or with their fault, and ends with the second at the latest.
func WindowOfCopies(r *Run, first, second Attempt) Window {
	recipient := RecipientOf(first)
	from := first.From
	own, met := r.CaseOf(recipient)
	if met {
		from = min(from, own.From)
	}
	w := windowOf(r.Record, r.History, recipient, from, own, processesOf(r.Senders, []Attempt{first, second}))
	w.Until = min(w.Until, second.From+logDelay.Nanoseconds())
	return w
}

func processesOf(senders *Senders, attempts []Attempt) []string {
	return Map(attempts, func(a Attempt) string { return senders.Of(a).Process })
}

// windowOf takes the zero Case for an email that none has met.
func windowOf(rec *Record, h *History, recipient string, from int64, own Case, processes []string) Window {
	w := Window{Recipient: recipient, From: from, Until: endless, Processes: processes}
	met := own.From != 0
	if met && own.AtStep() {
		w.Processes = append(w.Processes, own.Taker())
	}
	later := Filter(injections(rec, h), func(at int64) bool { return at > max(from, own.From, own.To) })
	namesCustomers := len(rec.Orders) > 0 && rec.Breaks != nil
	if !met && !namesCustomers && len(later) > 0 {
		later = later[1:] // the first one may be the email's own
	}
	if len(later) > 0 {
		w.Until = later[0]
	}
	return w
}

// injections are the instants at which faults of steps, services or processes began, and the rejection that
// follows a long one, in order.
func injections(rec *Record, h *History) []int64 {
	times := Map(h.Cases, func(c Case) int64 { return c.From })
	for _, chain := range rec.Chains() {
		times = append(times, chain.Faults[0].From)
	}
	if probe, rejected := ProbeRejection(rec, h); rejected {
		times = append(times, probe.From)
	}
	if len(times) > 0 { // the signals are part of these
		return slices.Sorted(slices.Values(times))
	}
	for _, e := range h.ProcessEvents {
		if !slices.Contains([]EventKind{Killed, Terminated, Paused}, e.Kind) {
			continue
		}
		// Signals without an attempt between them are one fault, such as a kill of two processes.
		between := func(a Attempt) bool { return times[len(times)-1] < a.From && a.From < e.At }
		if len(times) == 0 || slices.ContainsFunc(h.Attempts, between) {
			times = append(times, e.At)
		}
	}
	return times
}
