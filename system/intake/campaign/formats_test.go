package campaign

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The files in testdata/exports are model-written, after the columns of each product's export. An address that begins
// with "yes" is a subscriber's, "no" has refused or bounced, and "never" has done neither.
func TestEachExportReachesExactlyItsSubscribers(t *testing.T) {
	t.Parallel()
	// The other exports need no flag.
	flags := map[string]struct{ sendIf, ignore []string }{
		"beehiiv":          {sendIf: []string{"status=active"}, ignore: []string{"Free Tier"}},
		"buttondown":       {sendIf: []string{"subscriber_type=regular", "subscriber_type=premium"}, ignore: []string{"subscription_date"}},
		"constant-contact": {sendIf: []string{"Email permission status=Express", "Email permission status=Implied"}},
		"google-forms":     {sendIf: []string{"May we keep in touch?=Yes, please"}},
		"klaviyo":          {sendIf: []string{"Email Suppressions=[]"}},
		"salesforce":       {sendIf: []string{"IsEmailBounced=false"}},
	}
	files, err := filepath.Glob("testdata/exports/*.csv")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".csv")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			raw, err := os.ReadFile(file)
			require.NoError(t, err)
			body := string(raw)
			r := list(body)
			if f, needsFlags := flags[name]; needsFlags {
				to, err := reached(t, list(body))
				require.Empty(t, to)
				for _, flag := range slices.Concat(f.sendIf, f.ignore) {
					column, _, _ := strings.Cut(flag, "=")
					require.ErrorContains(t, err, `column "`+column+`"`)
				}
				r.SendIf, r.IgnoreColumns = f.sendIf, f.ignore
			}
			to, err := reached(t, r)
			require.NoError(t, err)
			require.Equal(t, slices.Compact(regexp.MustCompile(`yes\d@example.test`).FindAllString(body, -1)), to)

			if strings.Contains(body, "no1@") { // else nothing shows that it is no list of unsubscribes
				taken, _ := imported(AddressList{}, body)
				require.NotContains(t, taken, "yes")
				require.NotContains(t, taken, "never")
			}
		})
	}
}
