package people

import (
	"context"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestWhatAnAnswerLeavesInTheHistory(t *testing.T) {
	outage, accepted := answer{status: http.StatusServiceUnavailable, text: "to"}, answer{done: true, status: http.StatusCreated, text: "to"}
	for name, c := range map[string]struct {
		answers []answer // the last one is repeated
		want    wish
		history []string // without repeated lines
	}{
		"accepted after an outage": {[]answer{outage, {}, accepted}, done(), []string{"notify unknown", "notify ok", "command ok", "notify ok", "command ok"}},
		"accepted, and must not be": {
			[]answer{accepted}, refused(http.StatusBadRequest, "to"), []string{"notify unknown", "command fail", "notify unknown", "command fail"},
		},
		"refused for another reason": {
			[]answer{{status: http.StatusBadRequest, text: "key"}},
			refused(http.StatusBadRequest, "to"),
			[]string{"notify unknown", "command fail", "notify unknown", "command fail"},
		},
		"never answered, so the person stops": {[]answer{outage}, done(), []string{"notify unknown", "command unknown"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var history []string
				p := Person{Record: func(r evidence.Record) { history = append(history, r.Op.Name+" "+string(r.Op.Outcome)) }}
				calls := 0
				call := step{"a request", func(context.Context) answer {
					calls++
					return c.answers[min(calls, len(c.answers))-1]
				}}
				for range 2 {
					p.expect(t.Context(), call, c.want, evidence.Op{Name: evidence.OpNotify})
				}
				require.Equal(t, c.history, slices.Compact(history))
			})
		})
	}
}
