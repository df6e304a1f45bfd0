package campaign

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

func TestAPlaceholderIsRefusedInAFlagAndIsTextInACell(t *testing.T) {
	t.Parallel()
	send := func(headline string, dryRun bool) error {
		_, err := New(Config{}).Send(t.Context(), Request{
			ID: "sale", Template: contract.TemplateOffer, DryRun: dryRun, Common: contract.CampaignData{Headline: headline, Text: "Tonight only."},
			Lines: strings.NewReader("email,name\nanna@example.test,{{.Name}}\n"),
		})
		return err
	}
	for _, dryRun := range []bool{true, false} {
		err := send("{{.Name}}, half price", dryRun)
		require.ErrorIs(t, err, ErrInvalid)
		require.ErrorContains(t, err, `the headline has "{{.Name}}"`)
	}
	require.NoError(t, send("50% off, or $5 [today]", true))
}
