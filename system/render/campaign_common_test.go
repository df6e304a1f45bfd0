package render_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/render"
)

func TestAPlaceholderInACommonValueIsRefused(t *testing.T) {
	t.Parallel()
	var builtIn *render.Templates
	for want, common := range map[string]contract.CampaignData{
		`the headline has "{{.Name}}"`:      {Headline: "{{.Name}}, half price tonight"},
		`the text has "*|FNAME|*"`:          {Text: "Hello!\r\n\r\nDear *|FNAME|*, tonight only."},
		`the text has "{{ first_name }}"`:   {Text: "Dear {{ first_name }}, tonight only."},
		`the link has "*|UNIQID|*"`:         {Link: "https://shop.test/sale?u=*|UNIQID|*"},
		`the link has "{{.id}}"`:            {Link: "https://shop.test/sale?u=%7B%7B.id%7D%7D"},
		`the name has "${name}"`:            {Name: "${name}"},
		`the field "gifts" has "%voucher%"`: {Fields: `{"gifts":[{"code":"%voucher%"}]}`},
	} {
		require.ErrorContains(t, builtIn.CheckCommon(common), want)
	}
}

func TestOrdinaryAndDeclaredTextIsACommonValue(t *testing.T) {
	t.Parallel()
	templates := files{"reset.en.txt": textFile("s", "b"), "provider-placeholders": "%recipient.name%\n"}.renderer(t).Templates()
	require.NoError(t, templates.CheckCommon(contract.CampaignData{
		Headline: "50% off, or $5 [today]", Text: "Dear %recipient.name%,\n- 10%-20% less\n- e-mail us", Link: "https://shop.test/caf%C3%A9?a=1&b=%7B%22c%22%3A1%7D",
	}))
}
