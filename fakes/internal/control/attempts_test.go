package control

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/ledger"
)

// listed returns the IDs of the rows, and the counts of the filters.
func (f *fake) listed(query string) (ids []int64, counts map[string]int) {
	f.t.Helper()
	var list struct {
		Rows   []markedRow
		Counts map[string]int
	}
	f.get("/attempts?"+query, &list)
	for _, marked := range list.Rows {
		ids = append(ids, marked.Row.ID)
	}
	return ids, list.Counts
}

func TestTheListOfAttemptsReachesEachRow(t *testing.T) {
	f := start(t)
	f.Ledger.Begin(ledger.Attempt{Recipient: "bob@x", Subject: "Im\u00a0Cafe\u0301", ReplyWritten: true, Code: 451}).Finish(2, nil)
	f.row("ticket", true)
	f.row("ticket", true)
	for range 2500 {
		f.row("", false)
	}
	f.Ledger.Begin(ledger.Attempt{Recipient: "bob@x"})
	for query, want := range map[string][]int64{
		"limit=2": {2504, 2503}, "start=2502": {2, 1}, "start=9999": nil, "only=refused": {1}, "only=duplicated": {3},
		"around=2&limit=1": {2}, "around=2&limit=3": {3, 2, 1}, "around=9999": nil, "recipient=bob@x": {2504, 1},
		"q=" + url.QueryEscape("im café"): {1},
	} {
		ids, counts := f.listed(query)
		require.Equal(t, want, ids, query)
		require.Equal(t, map[string]int{"all": 2504, "stored": 2, "duplicated": 1, "refused": 1, "silent": 2502}, counts)
	}
	f.do("GET", "/attempts?only=dupes", "", 400)
}
