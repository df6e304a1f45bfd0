package render_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/render"
)

// inEachPart returns what a source shows for a JSON value of v, or "refused". It must be the same in each kind of file.
func inEachPart(t *testing.T, source, value string) string {
	t.Helper()
	const defines = `{{define "show"}}{{.v}}{{end}}`
	source = "[" + source + "]"
	r := files{
		"text.en.txt": textFile("s", source) + defines, "html.en.txt": textFile("s", "b"), "html.en.html": source + defines,
		"sms.en.sms": source + defines, "news.en.txt": textFile("{{.Unsubscribe}}", source) + defines,
	}.renderer(t)
	fields := contract.Fields(`{"v":` + value + `}`)
	refusal := r.Templates().CheckCampaign("news", contract.CampaignData{Fields: fields})
	var shown []string
	for _, in := range []render.Rendering{
		{Template: "text", To: "a@x.test"}, {Template: "html", To: "a@x.test"}, {Template: "sms", To: "+15550100", Channel: contract.SMS},
	} {
		in.Fields = fields
		err := r.Templates().CheckRequest(in)
		require.Equal(t, refusal == nil, err == nil, "%s of %s: %v, %v", source, value, refusal, err)
		if err != nil {
			require.Regexp(t, `\.en\.\w+:\d+.*\{\{if eq `, err)
			shown = append(shown, "[refused]")
		} else if c := content(t, r, in); c.HTML != "" {
			shown = append(shown, c.HTML)
		} else {
			shown = append(shown, c.Text)
		}
	}
	require.Equal(t, []string{shown[0], shown[0], shown[0]}, shown, source)
	return shown[0][1 : len(shown[0])-1]
}

func TestWhatIsTrueInACondition(t *testing.T) {
	t.Parallel()
	for want, values := range map[string][]string{
		"N":       {`0`, `0.00`, `-0`, `0e0`, `"0"`, `"0.00"`, `"0,00"`, `" 0 "`, `"0.00E+00"`, `false`, `"false"`, `"FALSE"`, `"False"`, `""`, `[]`},
		"Y":       {`1`, `0.01`, `-1`, `"0000"`, `"00"`, `"007"`, `true`, `"true"`, `"t"`, `"yes"`, `"Norway"`, `[0]`},
		"refused": {`"f"`, `"F"`, `"no"`, `"No"`, `"n"`, `"off"`, `"FALSCH"`, `"None"`, `"$0.00"`, `"0,00 €"`, `"0.00 EUR"`, `"0%"`},
	} {
		for _, value := range values {
			assert.Equal(t, want, inEachPart(t, `{{if .v}}Y{{else}}N{{end}}`, value), value)
		}
	}
}

func TestEachFormOfACondition(t *testing.T) {
	t.Parallel()
	for _, source := range []string{
		`{{with .v}}Y{{else}}N{{end}}`,
		`{{if not .v}}N{{else}}Y{{end}}`,
		`{{if .v | not}}N{{else}}Y{{end}}`,
		`{{if false}}{{else if .v}}Y{{else}}N{{end}}`,
		`{{if and .v true}}Y{{else}}N{{end}}`,
		`{{if and true (or false $.v)}}Y{{else}}N{{end}}`,
		`{{if or .v false}}Y{{else}}N{{end}}`,
		`{{if index . "v"}}Y{{else}}N{{end}}`,
		`{{if optional . "v"}}Y{{else}}N{{end}}`,
		`{{with optional . "v"}}Y{{else}}N{{end}}`,
		`{{with optional . "v"}}{{if .}}Y{{else}}N{{end}}{{end}}`,
		`{{if .v | printf "%s"}}Y{{else}}N{{end}}`,
		`{{$x := .v}}{{if $x}}Y{{else}}N{{end}}`,
		`{{$x := and .v true}}{{if $x}}Y{{else}}N{{end}}`,
		`{{$x := or .v false}}{{if $x}}Y{{else}}N{{end}}`,
		`{{$x := not .v}}{{if $x}}N{{else}}Y{{end}}`,
		`{{or (and .v "Y") "N"}}`,
		`{{block "d" .v}}{{if .}}Y{{else}}N{{end}}{{end}}`,
		`{{with .v}}{{with "Y"}}{{.}}{{end}}{{else}}N{{end}}`,
	} {
		for value, want := range map[string]string{`"0.00"`: "N", `"false"`: "N", `2`: "Y", `"no"`: "refused"} {
			assert.Equal(t, want, inEachPart(t, source, value), "%s of %s", source, value)
		}
	}
}

func TestAValueThatItsBranchPrints(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ source, ofZero, ofNo string }{
		{`{{with optional . "v"}}{{.}}{{else}}N{{end}}`, "0", "no"},
		{`{{with $x := optional . "v"}}{{printf "%s" $x}}{{end}}`, "0", "no"},
		{`{{with optional . "v"}}{{if eq . "no"}}N{{else}}Y{{end}}{{end}}`, "Y", "N"},
		{`{{or .v "N"}}`, "0", "no"},
		{`{{with .v}}{{.}}{{else}}N{{end}}`, "N", "no"},
		{`{{if .v}}{{$.v}}{{else}}N{{end}}`, "N", "no"},
		{`{{if optional . "v"}}{{.v}}{{else}}N{{end}}`, "N", "no"},
		{`{{if not .v}}N{{else}}{{.v}}{{end}}`, "N", "no"},
		{`{{if .v}}{{template "show" .}}{{else}}N{{end}}`, "N", "no"},
		{`{{if .v}}Y{{else}}{{.v}}{{end}}`, "0", "refused"},
		{`{{with $x := .v}}Y{{else}}{{$x}}{{end}}`, "0", "refused"},
		{`{{if eq .v "no"}}N{{else}}Y{{end}}`, "Y", "N"},
	} {
		assert.Equal(t, c.ofZero, inEachPart(t, c.source, `0`), c.source)
		assert.Equal(t, c.ofNo, inEachPart(t, c.source, `"no"`), c.source)
	}
}

func TestAStoredNoIsFalse(t *testing.T) {
	t.Parallel()
	r := files{"reset.en.txt": textFile("s", `{{if .v}}won{{else}}lost{{end}}`)}.renderer(t)
	require.Equal(t, "lost", content(t, r, withValue("no")).Text)
}
