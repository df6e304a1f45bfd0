package trial

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

func TestOneRecipientIsRejectedOnlyInEmailsThatHaveSeveral(t *testing.T) {
	for name, c := range map[string]struct {
		transport, emails string // of each order; # is its number, and ? that of the run
		orders            int
		want              string
	}{
		"a Bcc":                   {"smtp", "c#,archive", 6, "[{archive@x.test 1 2} {c6@x.test 1 1}]"},
		"the customer comes last": {"smtp", "archive,c#", 6, "[{archive@x.test 1 1} {c6@x.test 1 2}]"},
		"after single emails":     {"smtp", "c# archive c#,archive", 6, "[{archive@x.test 2 2} {c6@x.test 2 1}]"},
		"a changing address":      {"smtp", "c#,crm-#-?", 6, "[{ 1 2} {c6@x.test 1 1}]"},
		"only one email":          {"smtp", "c#,archive", 1, "[{c1@x.test 1 1}]"},
		"only the staff's":        {"smtp", "c# ops,archive", 6, "[]"},
		"an API":                  {"ses", "c#,archive", 6, "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			l := record.Learned{Runs: make([]record.Record, 2)}
			l.Settings.Order = true
			for i := range l.Runs {
				r := &l.Runs[i]
				for n := 1; n <= c.orders; n++ {
					r.Orders = append(r.Orders, record.Order{Email: fmt.Sprintf("c%d@x.test", n)})
					for kind, email := range strings.Fields(strings.NewReplacer("#", fmt.Sprint(n), "?", fmt.Sprint(i)).Replace(c.emails)) {
						r.Closed += 10
						for to := range strings.SplitSeq(email, ",") {
							r.Rows = append(r.Rows, ledger.Attempt{
								ID: int64(len(r.Rows) + 1), Transport: c.transport, Recipient: to + "@x.test", Stored: true, ReplyWritten: true,
								Subject: fmt.Sprint([]string{"Welcome ", "Notice ", "Receipt "}[kind], n), From: r.Closed - 2, DotAt: r.Closed - 1, To: r.Closed,
							})
						}
					}
				}
			}
			require.Equal(t, c.want, fmt.Sprint(OneOfSeveral(l)))
		})
	}
}
