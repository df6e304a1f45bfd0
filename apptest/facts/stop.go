package facts

import (
	"slices"

	"mailproof/apptest/faults"
)

// StoppedSending is the reason of a case that an earlier one has kept from being tried.
const StoppedSending = faults.StoppedSending

// OrderCommand takes the steps that no process of the file takes.
const OrderCommand = faults.OrderCommand

// Settled is what the copies of an application have shown of a fault before they stopped sending.
type Settled = faults.Settled

// Stop is the end of all sending in a run.
type Stop struct {
	// Customers are the last of the run, the last one first. There are none unless the sending has stopped.
	Customers []string
	// Case is the one after which it stopped, if HasCase.
	Case    Case
	HasCase bool
	// At is when the fault began after which it stopped.
	At int64
}

// StopOf says whether the sending has stopped in a run, and after what.
func StopOf(r *Run) Stop {
	stop := Stop{Customers: stoppedCustomers(r), At: r.Began}
	stop.Case, stop.HasCase = stopCase(r.Record, r.History, stop.Customers)
	if stop.HasCase {
		stop.At = stop.Case.From
	} else if len(r.Attempts) > 0 {
		stop.At = r.Attempts[len(r.Attempts)-1].From
	}
	return stop
}

// stoppedCustomers returns the last customers of a run, the last one first, if nothing was sent to any of them
// although one ordered when all was repaired.
func stoppedCustomers(r *Run) (customers []string) {
	injected := lastBreak(r.History)
	undisturbed := false
	if injected == 0 {
		injected = lastMailFault(r.Record, r.History)
	}
	for _, o := range slices.Backward(r.Orders) {
		if len(r.AttemptsTo[o.Email]) > 0 {
			break
		}
		if o.Failed == "" && slices.ContainsFunc(r.Promises[o.Email], required) {
			customers, undisturbed = append(customers, o.Email), undisturbed || o.From > injected
		}
	}
	if injected == 0 || !undisturbed || len(customers) < 2 {
		return nil
	}
	return customers
}

// BrokeApplication reports whether the fault has met a process, a step or a service, and not only the mail server.
func BrokeApplication(h *History) bool { return lastBreak(h) > 0 }

func lastBreak(h *History) (at int64) {
	for _, e := range h.ProcessEvents {
		if slices.Contains([]EventKind{Killed, Terminated, Paused}, e.Kind) {
			at = e.At
		}
	}
	for _, c := range h.Cases {
		at = max(at, c.To)
	}
	return at
}

// lastMailFault is when a fault of the mail server had ended and the last attempt had begun. It is 0 if something
// else explains that no attempt follows, or if the record cannot show that no connection did.
func lastMailFault(rec *Record, h *History) int64 {
	noFault := rec.FaultFree() || rec.Witness == ""
	refusesAddress := len(rec.Excused) > 0 || rec.Deferral != nil
	explained := rec.Silence != nil || rec.Flood != nil || refusesAddress
	unseen := len(rec.Connections) == 0 || len(h.Attempts) == 0
	if noFault || explained || unseen {
		return 0
	}
	at := max(rec.Repaired, h.Attempts[len(h.Attempts)-1].From)
	if last := rec.Connections[len(rec.Connections)-1]; len(last.Lines) > 0 {
		at = max(at, last.Lines[0].At)
	}
	return at
}

// stopCase returns the case after which the sending stopped. A step of the process that only takes the orders is
// the last suspect: it is reached although nothing is sent any more.
func stopCase(rec *Record, h *History, stopped []string) (Case, bool) {
	if len(stopped) == 0 || len(h.Cases) == 0 || rec.Schedule != nil {
		return Case{}, false
	}
	last := rec.LastCaseBefore(stopped[0])
	alive := int64(0) // when the last order began for which anything was sent
	for _, o := range rec.Orders {
		if len(h.AttemptsTo[o.Email]) > 0 {
			alive = o.From
		}
	}
	for _, c := range slices.Backward(h.Cases) {
		suspect := c.From >= alive && c.From <= last.From
		if suspect && (c.Sends || !c.InOrder()) {
			return c, true
		}
	}
	return last, true
}
