package verify

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"mailproof/harness/evidence"
)

var answersAreKept = Check{
	Name:      "answers-are-kept",
	Statement: "The responses about one booking and its final state are linearizable: each request took effect at one moment between its call and its response. A request without a response took effect later, or never. One that got \"not done\" has no effect.",
	needs:     needsWAL,
	Run: func(e *Evidence, r *Report) {
		model := bookingModel{confirmed: e.Columns.Orders.Confirmed, orders: e.config.Params[evidence.ParamSystem] == Monolith}
		model.requiresGeneration = e.config.Params[evidence.ParamRequiresGeneration] != ""
		all := bookingHistories(e.Columns, e.Ops, e.Changes)
		for _, id := range slices.Sorted(maps.Keys(all)) {
			if h := all[id]; len(h.requests) > 0 {
				r.Looked(len(h.requests))
				checkNotDone(h, r)
				checkLinearizable(model, h, r)
			}
		}
	},
}

// bookingHistory is what is known of one booking.
type bookingHistory struct {
	id        string
	requests  []*evidence.Op         // in the order of their calls
	end       *evidence.BookingState // nil: the log has no row of it
	confirmed int64                  // when its first confirmation was committed
}

func bookingHistories(tables Columns, ops []evidence.Op, changes []evidence.Change) map[string]*bookingHistory {
	all := map[string]*bookingHistory{}
	of := func(id string) *bookingHistory {
		if all[id] == nil {
			all[id] = &bookingHistory{id: id}
		}
		return all[id]
	}
	for i := range ops {
		if o := &ops[i]; o.Booking != "" && slices.Contains([]string{"confirm", "cancel", "reopen", "ask"}, o.Name) {
			h := of(o.Booking)
			h.requests = append(h.requests, o)
		}
	}
	c := tables.Orders
	for i := range changes {
		ch := &changes[i]
		if ch.Table != c.Table || ch.New == nil {
			continue
		}
		h := of(ch.New[c.ID])
		generation, _ := number(ch.New, c.Generation)
		h.end = &evidence.BookingState{Status: ch.New[c.Status], Generation: int(generation)}
		if h.end.Status == c.Confirmed && h.confirmed == 0 {
			h.confirmed = ch.At
		}
	}
	return all
}

// checkNotDone finds a confirmation that was committed and answered with "not done". The client
// repeats it, and not every system's answer to the repeat shows that nothing was left to do.
func checkNotDone(h *bookingHistory, r *Report) {
	at := h.confirmed
	if at == 0 {
		return
	}
	mayHaveConfirmed := func(o *evidence.Op) bool {
		return asks(o) && o.Outcome != evidence.OpFail && o.Call < at+sameInstant && (o.Outcome == evidence.OpUnknown || at < o.Return+sameInstant)
	}
	for _, o := range h.requests {
		if o.Name == "confirm" && o.Outcome == evidence.OpFail && at > o.Call-sameInstant && at < o.Return+sameInstant && !slices.ContainsFunc(h.requests, mayHaveConfirmed) {
			r.Breach(o.Key, "the response said that booking %s had not been confirmed, and it was confirmed %d ms before that", h.id, (o.Return-at)/1e6)
		}
	}
}

// orderingBound limits the search for an order. Only dozens of requests at one moment come near it.
const orderingBound = 20 * time.Second

func checkLinearizable(model bookingModel, h *bookingHistory, r *Report) {
	ops := slices.DeleteFunc(slices.Clone(h.requests), func(o *evidence.Op) bool { return o.Outcome == evidence.OpFail && !o.Refused() })
	if h.end != nil {
		ops = append(ops, &evidence.Op{Name: "ask", Call: afterAll, Return: afterAll, Outcome: evidence.OpOK, Saw: h.end})
	}
	key := h.requests[0].Key
	switch linearize(model, ops) {
	case porcupine.Unknown:
		r.Find(Invalid, key, "booking %s has too many requests at one moment: no order of them was found within %s", h.id, orderingBound)
	case porcupine.Illegal:
		if len(r.out.Findings) < MaxFindings {
			ops = contradiction(model, ops)
		}
		r.Breach(key, "no order of the requests for booking %s explains this: %s", h.id, answersInWords(ops, h.requests[0].Call))
	}
}

// afterAll is the time at which the final state is read. A request without an answer may take
// effect later still, which is the same as never.
const afterAll = math.MaxInt64 - 1

func linearize(model bookingModel, ops []*evidence.Op) porcupine.CheckResult {
	type request struct {
		name       string
		generation int
	}
	generations := 1
	for _, o := range ops {
		if o.Name == "reopen" {
			generations++
		}
	}
	var history []porcupine.Operation
	unanswered := map[request]int{}
	for _, o := range ops {
		one := porcupine.Operation{Input: o, Call: o.Call, Return: o.Return}
		if o.Outcome == evidence.OpUnknown {
			// Each of these doubles the orders to try. Equal ones take effect once in a generation,
			// and the earliest can stand for the others.
			same := request{o.Name, o.Generation}
			if unanswered[same]++; o.Name == "ask" || unanswered[same] > generations || unanswered[same] > 1 && (o.Generation > 0 || o.Name == "confirm") {
				continue
			}
			one.Return = afterAll + 1
		}
		history = append(history, one)
	}
	return porcupine.CheckOperationsTimeout(model.porcupine(), history, orderingBound)
}

// contradiction returns the few requests whose answers cannot be ordered, whatever the others did.
// It forgets one answer after the other. The request itself stays, because it may have had an effect.
func contradiction(model bookingModel, all []*evidence.Op) []*evidence.Op {
	ops := slices.Clone(all)
	for i, o := range all {
		ops[i] = &evidence.Op{Name: o.Name, Generation: o.Generation, Call: o.Call, Outcome: evidence.OpUnknown}
		if linearize(model, ops) != porcupine.Illegal {
			ops[i] = o
		}
	}
	return slices.DeleteFunc(ops, func(o *evidence.Op) bool { return o.Outcome == evidence.OpUnknown })
}

// answersInWords gives times from zero on.
func answersInWords(ops []*evidence.Op, zero int64) string {
	var words []string
	for _, o := range ops {
		if o.Call == afterAll {
			words = append(words, "the booking ends "+o.Saw.Status+generationInWords(o.Saw.Generation))
			continue
		}
		answer := map[evidence.OpOutcome]string{evidence.OpOK: "was acknowledged", evidence.OpFail: "was refused", evidence.OpUnknown: "had no response"}[o.Outcome]
		if o.Saw != nil {
			answer += " (" + stateInWords(o.Saw) + ")"
		}
		words = append(words, fmt.Sprintf("%s%s, from %.1f to %.1f ms, %s", o.Name, generationInWords(o.Generation), float64(o.Call-zero)/1e6, float64(o.Return-zero)/1e6, answer))
	}
	return strings.Join(words, "; ")
}

func stateInWords(s *evidence.BookingState) string {
	switch state := s.Status + generationInWords(s.Generation); {
	case s.Status == "":
		return "no such booking"
	case s.Changed == nil:
		return "it is " + state
	case *s.Changed:
		return "this request made it " + state
	default:
		return "it was " + state + " already"
	}
}

// generationInWords leaves out the first generation: most bookings have no other.
func generationInWords(n int) string {
	if n < 2 {
		return ""
	}
	return fmt.Sprintf(" in generation %d", n)
}
