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

// StoppedCustomers returns the last customers of a run, the last one first, if nothing was sent to any of them
// although one ordered when all was repaired.
func (r *Run) StoppedCustomers() (customers []string) {
	injected, undisturbed := r.lastBreak(), false
	if injected == 0 {
		injected = r.lastMailFault()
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
func (r *Run) BrokeApplication() bool { return r.lastBreak() > 0 }

func (r *Run) lastBreak() (at int64) {
	for _, e := range r.ProcessEvents {
		if slices.Contains([]EventKind{Killed, Terminated, Paused}, e.Kind) {
			at = e.At
		}
	}
	for _, c := range r.Cases {
		at = max(at, c.To)
	}
	return at
}

// lastMailFault is when a fault of the mail server had ended and the last attempt had begun. It is 0 if something
// else explains that no attempt follows, or if the record cannot show that no connection did.
func (r *Run) lastMailFault() int64 {
	noFault := r.FaultFree() || r.Witness == ""
	refusesAddress := len(r.Excused) > 0 || r.Deferral != nil
	explained := r.Silence != nil || r.Flood != nil || refusesAddress
	unseen := len(r.Connections) == 0 || len(r.Attempts) == 0
	if noFault || explained || unseen {
		return 0
	}
	at := max(r.Repaired, r.Attempts[len(r.Attempts)-1].From)
	if last := r.Connections[len(r.Connections)-1]; len(last.Lines) > 0 {
		at = max(at, last.Lines[0].At)
	}
	return at
}

// StopCase returns the case after which the sending stopped. A step of the process that only takes the orders is
// the last suspect: it is reached although nothing is sent any more.
func (r *Run) StopCase() (Case, bool) {
	stopped := r.StoppedCustomers()
	if len(stopped) == 0 || len(r.Cases) == 0 || r.Schedule != nil {
		return Case{}, false
	}
	last := r.LastCaseBefore(stopped[0])
	alive := int64(0) // when the last order began for which anything was sent
	for _, o := range r.Orders {
		if len(r.AttemptsTo[o.Email]) > 0 {
			alive = o.From
		}
	}
	for _, c := range slices.Backward(r.Cases) {
		suspect := c.From >= alive && c.From <= last.From
		if suspect && (c.Sends || !c.InOrder()) {
			return c, true
		}
	}
	return last, true
}

// StoppedAt is when the fault began after which the sending stopped.
func (r *Run) StoppedAt() int64 {
	if c, ok := r.StopCase(); ok {
		return c.From
	}
	at := r.Began
	if len(r.Attempts) > 0 {
		at = r.Attempts[len(r.Attempts)-1].From
	}
	return at
}
