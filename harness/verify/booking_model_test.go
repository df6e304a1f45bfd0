package verify

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

// asked is a request from one millisecond to another, without an answer.
func asked(name string, generation int, call, ret int64) evidence.Op {
	return evidence.Op{Name: name, Booking: "b1", Key: "ticket:b1", Generation: generation, Call: call * 1e6, Return: ret * 1e6, Outcome: evidence.OpUnknown}
}

func shown(o evidence.Op, outcome evidence.OpOutcome, status string, generation int) evidence.Op {
	o.Outcome, o.Saw = outcome, &evidence.BookingState{Status: status, Generation: generation}
	return o
}

func done(o evidence.Op, status string, generation int, changed bool) evidence.Op {
	o = shown(o, evidence.OpOK, status, generation)
	o.Saw.Changed = &changed
	return o
}

func TestAnswersAreLinearizable(t *testing.T) {
	t.Parallel()
	const ok, fail = evidence.OpOK, evidence.OpFail
	confirmed := done(asked("confirm", 1, 0, 5), "CONFIRMED", 1, true)
	reopened := func(then ...evidence.Op) []evidence.Op {
		return append([]evidence.Op{
			confirmed, done(asked("cancel", 0, 6, 7), "CANCELLED", 1, true), done(asked("reopen", 0, 8, 9), "CONFIRMED", 2, true),
		}, then...)
	}
	for _, c := range []struct {
		name     string
		monolith bool
		earlier  bool // a saved run of a release that required no generation
		ops      []evidence.Op
		end      [2]string
		found    string
	}{
		{name: "the cancellation of a race comes second", end: [2]string{"CANCELLED", "1"}, ops: []evidence.Op{
			confirmed, done(asked("cancel", 1, 0, 4), "CANCELLED", 1, true),
		}},
		{name: "it comes first", end: [2]string{"CANCELLED", "1"}, ops: []evidence.Op{
			shown(asked("confirm", 1, 0, 5), fail, "CANCELLED", 1), done(asked("cancel", 1, 1, 6), "CANCELLED", 1, true),
		}},
		{
			name: "the confirmation overwrites it", end: [2]string{"CONFIRMED", "1"},
			ops:   []evidence.Op{confirmed, done(asked("cancel", 1, 1, 4), "CANCELLED", 1, true), shown(asked("ask", 0, 2, 3), ok, "NEW", 1)},
			found: "explains this: cancel, from 1.0 to 4.0 ms, was acknowledged (this request made it CANCELLED); the booking ends CONFIRMED",
		},
		{name: "two requests make one change", end: [2]string{"CONFIRMED", "1"}, ops: []evidence.Op{confirmed, confirmed}, found: "this request made it CONFIRMED"},
		{name: "a read is stale", end: [2]string{"CONFIRMED", "1"}, found: "ask, from 6.0 to 7.0 ms, was acknowledged (it is NEW)", ops: []evidence.Op{
			confirmed, shown(asked("ask", 0, 6, 7), ok, "NEW", 1),
		}},
		{name: "a refusal without a reason", end: [2]string{"NEW", "1"}, found: "was refused", ops: []evidence.Op{shown(asked("confirm", 1, 0, 5), fail, "NEW", 1)}},
		{name: "no answer, and an effect much later", end: [2]string{"CANCELLED", "1"}, ops: []evidence.Op{
			confirmed, asked("cancel", 1, 6, 7), shown(asked("ask", 0, 8, 9), ok, "CONFIRMED", 1),
		}},
		{name: "no answer, and no effect", end: [2]string{"CONFIRMED", "1"}, ops: []evidence.Op{confirmed, asked("cancel", 1, 6, 7)}},
		{name: "a late cancellation that names no generation meets the next one", earlier: true, end: [2]string{"CANCELLED", "2"}, ops: []evidence.Op{
			confirmed, asked("cancel", 0, 6, 7), asked("cancel", 0, 8, 9), done(asked("reopen", 1, 10, 11), "CONFIRMED", 2, true),
		}},
		{name: "a change without a generation is refused after a reopening", end: [2]string{"CONFIRMED", "2"}, ops: reopened(
			shown(asked("cancel", 0, 10, 11), fail, "CONFIRMED", 2),
		)},
		{name: "it is carried out", end: [2]string{"CANCELLED", "2"}, found: "explains this", ops: reopened(
			done(asked("cancel", 0, 10, 11), "CANCELLED", 2, true),
		)},
		{name: "repeats without a generation are acknowledged", end: [2]string{"CANCELLED", "2"}, ops: reopened(
			done(asked("reopen", 0, 10, 11), "CONFIRMED", 2, false), done(asked("cancel", 2, 12, 13), "CANCELLED", 2, true),
			done(asked("cancel", 0, 14, 15), "CANCELLED", 2, false),
		)},
		{name: "a late cancellation that names its generation spares the next one", earlier: true, end: [2]string{"CANCELLED", "2"}, found: "ends CANCELLED in generation 2", ops: []evidence.Op{
			confirmed, asked("cancel", 1, 6, 7), asked("cancel", 1, 8, 9), done(asked("reopen", 1, 10, 11), "CONFIRMED", 2, true),
		}},
		{
			name: "a hundred requests without an answer", end: [2]string{"NEW", "1"}, found: "ends NEW",
			ops: append(slices.Repeat([]evidence.Op{asked("confirm", 0, 0, 1), asked("cancel", 0, 0, 1)}, 50), shown(asked("confirm", 0, 2, 3), ok, "CONFIRMED", 1)),
		},
		{name: "an order is cancelled before and after it is placed", monolith: true, end: [2]string{"CANCELLED"}, ops: []evidence.Op{
			shown(asked("cancel", 1, 0, 5), fail, "", 0), shown(asked("confirm", 1, 0, 5), ok, "PLACED", 0),
			shown(asked("cancel", 1, 0, 5), ok, "CANCELLED", 0), shown(asked("confirm", 1, 6, 7), ok, "CANCELLED", 0),
		}},
		{name: "an order that was placed is not found", monolith: true, end: [2]string{"PLACED"}, found: "no such booking", ops: []evidence.Op{
			shown(asked("confirm", 1, 0, 5), ok, "PLACED", 0), shown(asked("cancel", 1, 6, 7), fail, "", 0),
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			h := &evidence.History{Meta: &evidence.Meta{Params: map[string]string{}}, Ops: c.ops}
			if c.monolith {
				h.Meta.Params[evidence.ParamSystem] = Monolith
			}
			if !c.earlier {
				h.Meta.Params[evidence.ParamRequiresGeneration] = "true"
			}
			columns := ColumnsOf(h)
			h.Changes = []evidence.Change{{Table: columns.Orders.Table, New: map[string]string{"id": "b1", "status": c.end[0], "generation": c.end[1]}}}
			var r Report
			answersAreKept.Run(NewEvidence(h, columns), &r)
			found := r.out.Findings
			if c.found == "" {
				require.Empty(t, found)
				return
			}
			require.Len(t, found, 1)
			require.Equal(t, Fail, found[0].Verdict)
			require.Contains(t, found[0].Text, c.found)
		})
	}
}
