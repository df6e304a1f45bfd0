package render_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/render"
)

const (
	logo    = "\x89PNG\r\n\x1a\nlogo"
	voucher = "GIF89a voucher"
)

type resendEmail struct {
	HTML        string
	Attachments []contract.Attachment
}

func overResend(t *testing.T, r *render.Renderer, in render.Rendering) (email resendEmail) {
	t.Helper()
	m, err := r.RenderResend(in)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(m.Bytes, &email))
	return email
}

func TestEachKindOfEmailCarriesTheImageOfItsLayoutOnce(t *testing.T) {
	t.Parallel()
	folder := withLayout(`<img src="images/logo.png"><img src="./images/logo.png">`).and(files{
		"images/logo.png": logo, "unused.gif": voucher, "broken.png": "",
		"ticket-confirmed.en.txt": textFile("s", "b"), "ticket-confirmed.en.html": callLayout,
		"offer.en.txt": textFile("s", `{{template "out" .}}`), "_out.txt": define("out", "{{.Unsubscribe}}"),
		"offer.en.html": callLayout + `{{template "out" .}}`, "_out.html": define("out", "{{.Unsubscribe}}"),
	})
	r := folder.renderer(t)
	restarted := folder.renderer(t)
	require.NoError(t, r.Templates().CheckRequest(reset("")))
	for _, in := range []render.Rendering{reset(""), rendering(), offer()} {
		email := overResend(t, r, in)
		require.Len(t, email.Attachments, 1, in.Template)
		id := email.Attachments[0].ContentID
		assert.Equal(t, contract.Attachment{Filename: "logo.png", ContentType: "image/png", Content: []byte(logo), ContentID: id}, email.Attachments[0])
		assert.Equal(t, 2, strings.Count(email.HTML, `<img src="cid:`+id+`">`))

		m, err := r.Render(in)
		require.NoError(t, err)
		again, err := restarted.Render(in)
		require.NoError(t, err)
		assert.Equal(t, m, again)
		const printRelated = `
page, image = m.get_body(["related"]).iter_parts()
print(page.get_content().count("cid:" + image["Content-ID"][1:-1]), image.get_content_disposition(), image.get_content())`
		assert.Equal(t, `2 inline b'\x89PNG\r\n\x1a\nlogo'`, python(t, m.Bytes, printRelated))
	}
}

func TestWaysToNameAnImage(t *testing.T) {
	t.Parallel()
	for _, markup := range []string{
		`<IMG alt="a > b, src=c" SRC = ' logo.png '>`, `<img src=logo.png>`, `<img alt="{{.v}}" src="logo.png"/>`,
		`<img src="our logo.png">`, `<img src="our%20logo.png">`, `<img src="a&amp;b.png">`,
		`<img {{if not .v}}src="our logo.png"{{else}}src="logo.png"{{end}}>`,
		`<!--[if mso]><v:fill src="logo.png"/><![endif]-->`, `<!-- <img src="gone.png"> --><img src="logo.png">`,
	} {
		r := withHTML(markup).and(files{"logo.png": logo, "our logo.png": logo, "a&b.png": logo}).renderer(t)
		email := overResend(t, r, withValue("a"))
		if assert.Len(t, email.Attachments, 1, markup) {
			assert.Contains(t, email.HTML, "cid:"+email.Attachments[0].ContentID, markup)
		}
	}
}

func TestNoRequestChoosesAnImageOfTheFolder(t *testing.T) {
	t.Parallel()
	r := withHTML(`{{if .vip}}<img src="voucher.gif">{{end}}<img src="{{.url}}">`).and(files{"voucher.gif": voucher}).renderer(t)
	request := func(vip bool, url string) render.Rendering {
		return reset(contract.Fields(fmt.Sprintf(`{"vip":%t,"url":%q}`, vip, url)))
	}
	id := overResend(t, r, request(true, "https://shop.test/a.png")).Attachments[0].ContentID
	for _, url := range []string{"voucher.gif", "cid:voucher.gif", "cid:voucher", "cid:" + id} {
		assert.Error(t, r.Templates().CheckRequest(request(false, url)), url)
		assert.Error(t, r.Templates().CheckRequest(request(true, url)), url)
		assert.Empty(t, overResend(t, r, request(false, url)).Attachments, url)
	}

	in := request(true, "cid:"+id)
	in.Attachments = []contract.Attachment{image(id)}
	require.NoError(t, r.Templates().CheckRequest(in))
	email := overResend(t, r, in)
	require.Len(t, email.Attachments, 2)
	own, ofFolder := email.Attachments[0], email.Attachments[1]
	assert.Equal(t, voucher, string(ofFolder.Content))
	assert.NotEqual(t, own.ContentID, ofFolder.ContentID)
	assert.Equal(t, `<img src="cid:`+ofFolder.ContentID+`"><img src="cid:`+own.ContentID+`">`, email.HTML)
}

func TestAnImageThatCannotBeAttachedStopsTheStart(t *testing.T) {
	t.Parallel()
	half := logo + strings.Repeat(" ", 128<<10)
	images := files{"logo.png": logo, "logo.svg": "<svg/>", "empty.png": "", "big.png": half + half, "a/1.png": half, "a/2.png": half}
	for markup, want := range map[string]string{
		`<img src="Logo.png">`:        "no such file",
		`<img src="../logo.png">`:     "leaves the folder",
		`<img src="%2e%2e/logo.png">`: "leaves the folder",
		`<img src="/logo.png">`:       "leaves the folder",
		`<img src="logo.svg">`:        "no PNG, JPEG or GIF",
		`<img src="empty.png">`:       "no PNG, JPEG or GIF",
		`<img src="link-schemes">`:    "no PNG, JPEG or GIF",
		`<img src="a">`:               "must be a file",
		`<img src="big.png">`:         "at most 256 KiB",
		`<td background="logo.png">`:  "attach a file with <img",
		`<img src="a/{{.v}}.png">`:    "whose src has no action",

		`<img src="{{if .v}}logo.png{{end}}">`:                            "whose src has no action",
		`<img src="{{template "path"}}">{{end}}{{define "path"}}logo.png`: "whose src has no action",
	} {
		assert.Regexp(t, `^_layout.html:2:.* the image .*`+want+`.*$`, strings.Join(problemsOf(t, withLayout(markup).and(images)), "\n"))
	}
	both := withLayout(`<img src="a/1.png">`).and(images).and(files{"reset.en.html": callLayout + `<img src="a/2.png">`})
	assert.Regexp(t, `^reset.en.html: its images have \d+ bytes together`, strings.Join(problemsOf(t, both), "\n"))
}

func TestAnImageMayBeASymlinkOnlyWithinTheFolder(t *testing.T) {
	t.Parallel()
	page := withHTML(`<img src="images/logo.png">`)
	configMap := page.and(files{"..2026_01_01/images/logo.png": logo}).write(t)
	require.NoError(t, os.Symlink("..2026_01_01", filepath.Join(configMap, "..data")))
	require.NoError(t, os.Symlink("..data/images", filepath.Join(configMap, "images")))
	require.Len(t, overResend(t, rendererOf(t, configMap), reset("")).Attachments, 1)

	dir := page.write(t)
	elsewhere, err := filepath.Rel(dir, files{"logo.png": logo}.write(t))
	require.NoError(t, err)
	require.NoError(t, os.Symlink(elsewhere, filepath.Join(dir, "images")))
	_, err = render.LoadTemplates(dir)
	require.ErrorContains(t, err, "stay in the folder")
}
