package render_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/render"
)

func TestOnlyTextIsPrinted(t *testing.T) {
	t.Parallel()
	const data = `{"what":{"a":1,"list":[1],"holes":[null],"items":[{"n":"x"}]}}`
	for body, want := range map[string]string{
		"{{.what}}": ": {{.what}} is an object", "{{.what.list}}": "{{.what.list}} is a list",
		"{{range .what.holes}}{{.}}{{end}}": "{{.}} in {{range .what.holes}} is null",
		"{{join .what.items}}":              "an item is an object", `{{printf "%v" .what}}`: "is an object", "{{urlquery .what}}": "is an object",
		`{{define "x"}}{{.what}}{{end}}`: "{{.what}} is an object",
		"{{$w := .what}}{{$w.a | urlquery}}{{join $w.list}}{{range $w.items}}{{.n}}{{end}}{{range $w.holes}}{{with .}}{{.}}{{end}}{{end}}": "",
	} {
		defined := ""
		if body[2] == 'd' {
			defined, body = body, `{{template "x" .}}`
		}
		for channel, f := range map[contract.Channel]files{
			"":             {"reset.en.txt": textFile("s", body) + defined},
			contract.Email: {"reset.en.txt": textFile("s", "b"), "reset.en.html": body + defined},
			contract.SMS:   {"reset.en.sms": body + defined},
		} {
			in := reset(data)
			if in.Channel = channel; channel == contract.SMS {
				in.To = "+15555550100"
			}
			if err := f.renderer(t).Templates().CheckRequest(in); want == "" {
				require.NoError(t, err, body)
			} else {
				require.ErrorContains(t, err, want, body)
				require.Regexp(t, `^reset\.en\.\w+:\d`, err.Error())
			}
		}
	}
}

func TestARefusedRequestNamesItsMistake(t *testing.T) {
	t.Parallel()
	templates := files{"reset.en.txt": textFile("s", "{{.what}}")}.renderer(t).Templates()
	in := reset(`{"wat":"x"}`)
	require.EqualError(t, templates.CheckRequest(in),
		`template reset has no field "wat"; it has: what. Also: reset.en.txt:2:19: the field "what" is missing (for {{.what}})`)
	in.Template = "rest"
	require.Regexp(t, "use one of: reset$", templates.CheckRequest(in))
	in.To = "Anna <anna@example.test>"
	require.ErrorContains(t, templates.CheckRequest(in), "without the person's name")
	in.To = "anna@example,test"
	require.ErrorContains(t, templates.CheckRequest(in), "','")
}

func TestACheckedRequestIsRenderedAsAnyOther(t *testing.T) {
	t.Parallel()
	own := files{"reset.en.txt": textFile("s", "Code {{.code}}"), "reset.en.html": "<p>{{.code}}</p>", "reset.en.sms": "Code {{.code}}"}.renderer(t)
	other := files{"reset.en.txt": textFile("s", "PIN {{.code}}"), "reset.en.sms": "PIN {{.code}}"}.renderer(t)
	email := reset(`{"code":"1234"}`)
	again := email
	again.ResendNote = true
	again.Name = "Bob"
	again.Attachments = []contract.Attachment{{Filename: "a.pdf", Content: []byte("content")}}
	for _, in := range []render.Rendering{email, again, asSMS(email)} {
		checked, err := own.Templates().Checked(in)
		require.NoError(t, err)
		for _, r := range []*render.Renderer{own, other} {
			want, err := r.Render(in)
			require.NoError(t, err)
			got, err := r.Render(checked)
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	}
}
