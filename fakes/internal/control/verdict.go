package control

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"mailproof/fakes/ledger"
)

// listedVerdicts are those that a list can hold. A key that is unseen is in no list.
var listedVerdicts = []string{"once", "duplicated", "absent", "running"}

func (h *handler) verdict(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	only := q.Get("only")
	if only != "" && !slices.Contains(listedVerdicts, only) {
		fail(w, http.StatusBadRequest, fmt.Errorf("only=%q is not one of %s", only, strings.Join(listedVerdicts, ", ")))
		return
	}
	if key := q.Get("key"); key != "" {
		write(w, h.Ledger.Verdict(key))
		return
	}
	all := h.Ledger.Verdicts()
	counts := map[string]int{}
	kept := []ledger.Verdict{}
	for _, v := range all {
		counts[v.Verdict]++
		if only == "" || only == v.Verdict {
			kept = append(kept, v)
		}
	}
	write(w, map[string]any{"keys": len(all), "counts": counts, "verdicts": kept})
}
