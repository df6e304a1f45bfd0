package render_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/provider"
	"mailproof/system/render"
)

func offer() render.Rendering {
	return render.Rendering{
		Template: contract.TemplateOffer, DedupeKey: contract.CampaignKey("spring-26", "bob@example.com"), To: "bob@example.com",
		Campaign: contract.CampaignData{
			Name: "Bob", Headline: "Half price <tonight>", Text: "First words.\n\nSecond words.", Link: "https://example.org/spring?a=1&b=2",
		},
		Date: time.Date(2026, 11, 30, 7, 0, 0, 0, time.UTC),
	}
}

func TestRenderOffer(t *testing.T) {
	t.Parallel()
	m, err := renderer(t).Render(offer())
	require.NoError(t, err)
	p := parse(t, m.Bytes)
	key := offer().DedupeKey
	require.Equal(t, key, p.header.Get(contract.MailHeaderDedupeKey))
	require.Equal(t, "Half price <tonight>", subject(t, p.header))
	out := "https://example.org/unsubscribe?key=" + strings.ReplaceAll(key, ":", "%3A")
	require.Equal(t, "<"+out+">", p.header.Get("List-Unsubscribe"))
	require.Equal(t, "List-Unsubscribe=One-Click", p.header.Get("List-Unsubscribe-Post"))
	for _, want := range []string{"Hello Bob", "First words.\r\n\r\nSecond words.", "https://example.org/spring?a=1&b=2", out} {
		require.Contains(t, p.text, want)
	}
	require.Contains(t, p.html, "<p>Second words.</p>")
	require.Contains(t, p.html, "Half price &lt;tonight&gt;")
	require.Contains(t, p.html, `href="https://example.org/spring?a=1&amp;b=2"`)
	for _, ticket := range []string{"ticket", "booking", "Seats"} {
		require.NotContains(t, strings.ToLower(p.text+p.html), strings.ToLower(ticket))
	}
	again, err := renderer(t).Render(offer())
	require.NoError(t, err)
	require.Equal(t, string(m.Bytes), string(again.Bytes), "OB-03")
}

// A ticket is no bulk email: a client that offers to unsubscribe from it would
// promise what is not meant.
func TestTicketsCannotBeUnsubscribedFrom(t *testing.T) {
	t.Parallel()
	m, err := renderer(t).Render(rendering())
	require.NoError(t, err)
	require.NotContains(t, string(m.Bytes), "List-Unsubscribe")
	resend, err := renderer(t).RenderResend(rendering())
	require.NoError(t, err)
	require.NotContains(t, string(resend.Bytes), "List-Unsubscribe")
}

func TestRenderOfferForResend(t *testing.T) {
	t.Parallel()
	m, err := renderer(t).RenderResend(offer())
	require.NoError(t, err)
	var body struct {
		Subject string
		Headers map[string]string
	}
	require.NoError(t, json.Unmarshal(m.Bytes, &body))
	require.Equal(t, "Half price <tonight>", body.Subject)
	require.Equal(t, "List-Unsubscribe=One-Click", body.Headers["List-Unsubscribe-Post"])
	require.Contains(t, body.Headers["List-Unsubscribe"], "https://example.org/unsubscribe?key=campaign")
}

func TestOfferInTheReadersLanguage(t *testing.T) {
	t.Parallel()
	in := offer()
	in.Campaign.Locale = "vi-VN"
	m, err := renderer(t).Render(in)
	require.NoError(t, err)
	require.Contains(t, parse(t, m.Bytes).text, "Xin chào Bob")
}

func TestAnOfferWithoutWordsIsPermanent(t *testing.T) {
	t.Parallel()
	in := offer()
	in.Campaign.Headline = ""
	_, err := renderer(t).Render(in)
	require.ErrorAs(t, err, new(*provider.PermanentError))
}

func TestUnsubscribeURLMayHaveAQuery(t *testing.T) {
	t.Parallel()
	r, err := render.NewRenderer(render.RendererConfig{From: "a@example.org", UnsubscribeURL: "https://example.net/out?list=offers"})
	require.NoError(t, err)
	m, err := r.Render(offer())
	require.NoError(t, err)
	require.Contains(t, parse(t, m.Bytes).header.Get("List-Unsubscribe"), "<https://example.net/out?key=campaign%3A")
	require.Contains(t, parse(t, m.Bytes).header.Get("List-Unsubscribe"), "&list=offers>")
}

func TestAnEmailKeepsTheUnsubscribeURLThatItWasAcceptedWith(t *testing.T) {
	t.Parallel()
	in := offer()
	in.UnsubscribeURL = "https://mail.example.net/u"
	for _, own := range []string{"", "https://example.net/out"} {
		r, err := render.NewRenderer(render.RendererConfig{From: "a@example.org", UnsubscribeURL: own})
		require.NoError(t, err)
		m, err := r.Render(in)
		require.NoError(t, err)
		require.Contains(t, parse(t, m.Bytes).header.Get("List-Unsubscribe"), "<https://mail.example.net/u?key=campaign%3A")
	}
}

// What an email cannot show in full is refused where a campaign is handed over: a
// email without its last paragraph is nothing that anybody would notice.
func TestACampaignThatAMailCannotShow(t *testing.T) {
	t.Parallel()
	good := contract.CampaignData{Headline: strings.Repeat("ä", 200), Text: strings.Repeat(strings.Repeat("x", 2000)+"\r\n\r\n", 20), Name: "Anna"}
	require.NoError(t, render.CheckCampaign(good))
	for says, change := range map[string]func(*contract.CampaignData){
		"data.headline":            func(d *contract.CampaignData) { d.Headline += "!" },
		"data.name":                func(d *contract.CampaignData) { d.Name = strings.Repeat("n", 201) },
		"paragraph 1 of data.text": func(d *contract.CampaignData) { d.Text = "x" + d.Text },
		"21 paragraphs":            func(d *contract.CampaignData) { d.Text += "and one more" },
	} {
		d := good
		change(&d)
		require.ErrorContains(t, render.CheckCampaign(d), says)
	}
}
