package providers

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARowNamesItsRouteAndWhetherItCanFailAlone(t *testing.T) {
	const postmark = `{"To":"a@x.test",` + markRest + `}`
	for name, c := range map[string]struct {
		ask   ask
		route string
		batch bool
	}{
		"one email":      {post("/email?secret=1", postmark), "POST /email", false},
		"a batch of one": {post("/email/batch", "["+postmark+"]"), "POST /email/batch", true},
		"a batch of two": {post("/email/batch", "["+postmark+","+postmark+"]"), "POST /email/batch", true},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewPostmark(t)
			c.ask.do(t, s)
			require.NotEmpty(t, s.Ledger())
			for _, row := range s.Ledger() {
				require.Equal(t, c.route, row.Route)
				require.Equal(t, c.batch, row.Batch)
			}
		})
	}
}
