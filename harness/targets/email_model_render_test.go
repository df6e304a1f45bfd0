package targets

import (
	"fmt"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/system/contract"
	"mailproof/system/render"
)

type signer struct{}

func (signer) Sign(string) string { return "of-key" }

// requireModel compares the model with the renderer, which otherwise only a run with real servers does.
func requireModel(t *testing.T, want evidence.Email, in render.Rendering) {
	t.Helper()
	r, err := render.NewRenderer(render.RendererConfig{From: "tickets@example.test", Signer: signer{}})
	require.NoError(t, err)
	in.DedupeKey = "key:1"
	got, err := r.Content(in)
	require.NoError(t, err)
	withKey := strings.NewReplacer(evidence.TheKeyInURL, url.QueryEscape(in.DedupeKey), evidence.TheSignature, "&sig=of-key").Replace
	require.Equal(t, want.Headers["Subject"], got.Subject)
	require.Equal(t, withKey(want.Text), got.Text)
	markup := regexp.MustCompile(`</?strong>|</a>`).ReplaceAllString(got.HTML, "")
	markup = regexp.MustCompile(`<a href="(.*?)">`).ReplaceAllString(markup, "[$1]")
	blocks := regexp.MustCompile(`(<[^>]*>\s*)+`).Split(markup, -1)
	require.Equal(t, withKey(strings.Join(want.HTML[1:], "\n")), html.UnescapeString(strings.TrimSpace(strings.Join(blocks, "\n"))))
}

func TestModelOfTicketsAgreesWithTheRenderer(t *testing.T) {
	t.Parallel()
	unseen := slices.Concat(UnusualTexts(), reshapedTexts())
	for i := 0; len(unseen) > 0; i++ {
		require.Less(t, i, 20000, "no customer has %q", unseen)
		booking := fmt.Sprint("b", i)
		e := enteredFor(booking)
		unseen = slices.DeleteFunc(unseen, func(text string) bool { return strings.TrimPrefix(e.name, booking+" ") == text })
		requireModel(t, *ticket("tickets@example.test", true, booking, ""), render.Rendering{
			Template: contract.TemplateTicketConfirmed, BookingID: booking,
			Data: contract.EventData{Name: e.name, Locale: e.locale, Event: e.event, Seats: e.seats, Amount: e.amount, Currency: e.currency},
		})
	}
}

func TestBookingsFitTheirTickets(t *testing.T) {
	t.Parallel()
	for i := range 20000 {
		e := enteredFor(fmt.Sprintf("%036d", i)) // as long as a UUID
		data := contract.EventData{Phone: "+15550000000", Name: e.name, Event: e.event, Seats: e.seats, Amount: e.amount, Currency: e.currency}
		require.Nil(t, data.CheckTicket())
	}
}

func TestModelOfOffersAgreesWithTheRenderer(t *testing.T) {
	t.Parallel()
	all := offers("spring")
	for _, text := range slices.Concat(UnusualTexts(), reshapedTexts(), []string{"Weihnachts\u00adangebot SAVE\u200b20"}) {
		body := "Prices:\n- " + strings.ReplaceAll(text, "\u2028", "\n") + "\n \nShop"
		all = append(all, offerData{Headline: "Half price", Name: text, Text: body, Locale: "vi "})
	}
	for _, d := range all {
		d.Headline, d.Text = strings.ReplaceAll(d.Headline, evidence.TheRecipient, "ann"), strings.ReplaceAll(d.Text, evidence.TheRecipient, "ann")
		data := contract.CampaignData{Headline: d.Headline, Text: d.Text, Name: d.Name, Locale: d.Locale, Link: d.Link}
		requireModel(t, offer(true, evidence.TheSignature, d), render.Rendering{Template: contract.TemplateOffer, Campaign: data})
	}
}

func TestEarlierReleasesGetNoLineBreakInsideAParagraph(t *testing.T) {
	t.Parallel()
	broken := func(d offerData) bool { return regexp.MustCompile(`\S\r?\n\S`).MatchString(d.Text) }
	require.True(t, slices.ContainsFunc(modelOf(PipelineConfig{}).offers("spring"), broken))
	require.False(t, slices.ContainsFunc(modelOf(PipelineConfig{Release: firstRelease}).offers("spring"), broken))
}
