package campaign

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/render"
)

func list(body string) Request {
	r := request(body)
	r.Common, r.Report = contract.CampaignData{Headline: "H", Text: "T"}, &Report{}
	return r
}

// judged returns the lines that would get an email, as far as the list is valid.
func judged(r Request) (valid []Line, err error) {
	spool, err := newSpool(r.Lines)
	if err != nil {
		return nil, err
	}
	defer spool.close()
	r.Report = &Report{}
	list := wholeList{request: r, spool: spool}
	_, err = list.judge(context.Background(), &notes{}, func(one Line) { valid = append(valid, one) })
	return valid, err
}

// readAll returns "address|name|headline|text" of each recipient.
func readAll(r Request) (out []string, err error) {
	valid, err := judged(r)
	for _, one := range valid {
		out = append(out, strings.Join([]string{one.To, one.Data.Name, one.Data.Headline, one.Data.Text}, "|"))
	}
	return out, err
}

func encoded(t *testing.T, enc encoding.Encoding, s string) string {
	t.Helper()
	out, err := enc.NewEncoder().String(s)
	require.NoError(t, err)
	return out
}

func TestTheSameListInEachForm(t *testing.T) {
	t.Parallel()
	const (
		csv  = "email,name\na@x.test,Anna Müller\nb@x.test,\n"
		a, b = `{"to":"a@x.test","data":{"name":"Anna Müller"}}`, `{"to":"b@x.test"}`
	)
	for name, body := range map[string]string{
		"CSV":                csv,
		"CR":                 strings.ReplaceAll(csv, "\n", "\r"),
		"Excel":              bom + "To;Name\r\na@x.test;Anna Müller\r\n;\r\nb@x.test\r\n;\r\n",
		"saved twice":        "email,unsubscribed,name;;;\na@x.test,,Anna Müller;;;\nb@x.test,,;;;",
		"sep line":           "sep=|\n" + strings.ReplaceAll(csv, ",", "|"),
		"Unicode text":       encoded(t, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), strings.ReplaceAll(csv, ",", "\t")),
		"titles":             "Email list, spring\nMade by boss@x.test on Monday,\n\n" + csv,
		"joined files":       "email,name\na@x.test,Anna Müller\n" + bom + "email,name\nb@x.test,",
		"Mailchimp":          "\"Email Address\",\"First Name\",\"Last Name\",NOTES\na@x.test,Anna,Müller,\"x\n\"\"y\"\"\"\nb@x.test,,,\n",
		"German":             "Name;Vorname;Adresse;E-Mail-Adresse\nMüller;Anna;Weg 1;a@x.test\n;;;b@x.test",
		"Google Contacts":    "Name,E-mail 1 - Label,E-mail 1 - Value\nAnna Müller,Home,a@x.test\n,,b@x.test",
		"typed":              "name , email\n \"Anna Müller\" , a@x.test \n, mailto:b@x.test",
		"plain":              "Anna Müller <a@x.test>,\n\n\u202ab@x.test\u202c\u200b\n",
		"plain with a title": "Our readers\n\"Anna Müller\" <a@x.test>\n\"b@x.test\"",
		"JSON lines":         bom + a + "\r\n" + b,
		"JSON, UTF-16":       encoded(t, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), a+"\n"+b),
		"JSON array":         " [" + a + "," + b + "]\n",
		"array of addresses": "[\n\"=?utf-8?q?Anna_M=C3=BCller?= <a@x.test>\",\n\"b@x.test\"]",
		"indented objects":   strings.ReplaceAll(a+"\n"+b, "{", "{\n  "),
	} {
		r := list(body)
		r.Lines = iotest.OneByteReader(r.Lines)
		got, err := readAll(r)
		require.NoError(t, err, name)
		require.Equal(t, []string{"a@x.test|Anna Müller|H|T", "b@x.test||H|T"}, got, name)
	}
}

func TestCellsAndOptions(t *testing.T) {
	t.Parallel()
	for want, c := range map[string]struct{ body, encoding, column string }{
		"a@x.test||Own|1, 2\n\n\"3\"": {body: "to,headline,text\r\na@x.test,Own,\"1, 2\r\n\r\n\"\"3\"\"\"\r\n"},
		"a@x.test||H|T":               {body: "email,subject,message\na@x.test,My complaint,Too loud"},
		"o'b@x.test|Müller, Anna|H|T": {body: `"Müller, Anna" <o'b@x.test>`},
		`a@x.test|Anna "A" M|H|T`:     {body: "email\tname\na@x.test\tAnna \"A\" M"},
		"a@x.test|Иван|H|T":           {body: encoded(t, charmap.Windows1251, "email;name\na@x.test;Иван"), encoding: "windows-1251"},
		"b@x.test||H|T":               {body: "email,Work\na@x.test,b@x.test", column: "work"},
	} {
		r := list(c.body)
		r.Encoding, r.AddressColumn = c.encoding, c.column
		if strings.Contains(want, "Own") {
			r.Common = contract.CampaignData{}
		}
		got, err := readAll(r)
		require.NoError(t, err, want)
		require.Equal(t, []string{want}, got)
	}
}

func TestListsThatAreNotGuessedAt(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{
		{"", "no recipients"},
		{"email,name\n,\n", "no recipients"},
		{"// readers\n" + line("a@x.test"), "line 1 is no JSON"},
		{"[]", "no recipients"},
		{"PK\x03\x04\x14", "CSV UTF-8"},
		{"to,email\na@x.test,b@x.test", "--address-column"},
		{"Kunde,Werber\nAnna,b@x.test", "--address-column"},
		{"email,name,Name\na@x.test,A,B", "mean the same"},
		{"boss@x.test\nemail,name\na@x.test,A", "line 1 has an address above the header"},
		{"a@x.test,Anna", "line 1: more than an address"},
		{"a@x.test; B <b@x.test>", "one address per line"},
		{"'a@x.test'", "U+0027"},
		{"‘a@x.test", "U+2018"},
		{"a@x.test/", "U+002F"},
		{"a\u200bb@x.test", "invisible character U+200B"},
		{"email,text\na@x.test,Hello, Anna", "line 2: 3 cells"},
		{"email,name\na@x.test,\"Anna\nb@x.test,Bob", "line 2: a cell begins with a quote"},
		{"email,name\na@x.test,\"Anna\nb@x.test,Bob\"", "line 2: the name holds other rows"},
		{"email,name\na@x.test,#N/A", "error of a formula"},
		{encoded(t, charmap.Windows1251, "email;name\na@x.test;Иван"), "--encoding"},
		{encoded(t, charmap.Windows1250, "email;name\na@x.test;Wałęsa"), "--encoding"},
		{encoded(t, charmap.Macintosh, "email;name\na@x.test;Müller"), "--encoding"},
		{"[\n{\"to\":\n\"a\"}]", "line 2: entry 1: to:"},
		{`[{"to":"` + strings.Repeat("a", 2*maxLine), "longer than"},
	} {
		got, err := readAll(list(c[0]))
		require.ErrorContains(t, err, c[1], "%.80q", c[0])
		require.Empty(t, got, c[1])
	}
}

func TestBrokenJSONNamesTheLineOfItsEntry(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{
		{"[\n\"a@b.test\"\n\n\"c@b.test\"]", "line 4: entry 2: "},
		{"[\n\"a@b.test\",\n\n{to}]", "line 4: entry 2: "},
		{"[\n\"a@b.test\"\n", "line 2: entry 2: the list ends in the middle"},
		{"[\n\"a@b.test\",\n", "line 2: entry 2: the list ends in the middle"},
	} {
		got, err := readAll(list(c[0]))
		require.ErrorContains(t, err, c[1], "%.80q", c[0])
		require.Len(t, got, 1, c[1])
	}
}

func TestUnusualAddressesStayAsTheyAre(t *testing.T) {
	t.Parallel()
	for _, to := range []string{
		"a+tickets/2026=a&b@x.test", "O'a!#$%^_`{|}~-@X.TEST", "zo\u00eb@x.test", "zoe\u0308@x.test", "a.用户@例え.test", "a.فاطمة@x.test", "a🎫@x.test",
	} {
		got, err := readAll(list(`{"to":"` + to + `"}`))
		require.NoError(t, err, to)
		require.Equal(t, []string{to + "||H|T"}, got)
	}
}

// Wherever a list breaks off, the call fails, and no address is used.
func TestListsThatBreakOff(t *testing.T) {
	t.Parallel()
	for _, body := range []string{"a@x.test\n", "email\n" + strings.Repeat("a@x.test\n", headRows+2), `["a@x.test","a@x.test"]`} {
		for n := range len(body) + 1 {
			r := list("")
			r.Lines = &breaking{strings.NewReader(body[:n])}
			got, err := readAll(r)
			require.ErrorIs(t, err, ErrBody, body[:n])
			require.Empty(t, got)
		}
	}
}

func TestTheLongestTextFitsALine(t *testing.T) {
	t.Parallel()
	text := strings.Repeat(strings.Repeat(`\ud83d\ude00`, 2000)+`\n\n`, 20)
	got, err := readAll(request(`{"to":"a@x.test","data":{"headline":"H","text":"` + text + `"}}`))
	require.NoError(t, err)
	require.Len(t, got, 1)
}

func TestDryRunNamesEveryBadLine(t *testing.T) {
	t.Parallel()
	w := newWorld()
	r := list("email,text,locale\na@x.test,\"1\n2\",vi \nnobody,,\nb@x,,de\n\nc@x.test/,,\nd@x.test,,de")
	r.DryRun = true
	receipt, err := w.service().Send(t.Context(), r)
	var bad *LineError
	require.ErrorAs(t, err, &bad)
	require.Equal(t, Receipt{Campaign: "spring", Read: 3, New: 3}, receipt)
	require.Len(t, r.Report.BadLines, 2)
	require.Equal(t, []int{4, 4, 7}, []int{bad.Line, r.Report.BadLines[0].Line, r.Report.BadLines[1].Line})
	require.Len(t, r.Report.Warnings, 2)
	require.Contains(t, r.Report.Warnings[0], "line 5: the domain")
	require.Contains(t, r.Report.Warnings[1], `line 5 and 1 more: locale "de"`)
	require.Empty(t, w.steps)
}

func TestColumnsFillTheFieldsOfATemplate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const sale = `{{define "subject"}}Sale{{end}}{{define "body"}}{{.first_name}} {{.code}} {{.Unsubscribe}}{{end}}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "sale.en.txt"), []byte(sale), 0o600))
	templates, err := render.LoadTemplates(dir)
	require.NoError(t, err)
	w := newWorld()
	send := func(lastRow string) error {
		r := request("Email;First Name;CODE", "a@x.test;Anna;007", lastRow)
		r.Template, r.Common.Fields = "sale", `{"code":"ALL"}`
		_, err := w.service(func(c *Config) { c.Templates = templates }).Send(t.Context(), r)
		return err
	}
	require.Regexp(t, "line 3.*first_name", send("b@x.test;;"))
	require.ErrorContains(t, send("b@x.test;Bob;1"), `no email would show "code" of --fields`)
	require.NoError(t, send("b@x.test;Bob;"))
	require.Contains(t, string(w.rows[contract.CampaignKey("spring", "a@x.test")].Payload), `{"code":"007","first_name":"Anna"}`)
	require.Contains(t, string(w.rows[contract.CampaignKey("spring", "b@x.test")].Payload), `{"code":"ALL","first_name":"Bob"}`)
}

func TestAnExpiryInThePast(t *testing.T) {
	t.Parallel()
	w := newWorld()
	r := list("a@x.test")
	r.ExpiresAt = new(today.Add(-time.Hour))
	_, err := w.service().Send(t.Context(), r)
	require.ErrorIs(t, err, ErrInvalid)
	require.Empty(t, w.rows)

	r.ExpiresAt = new(today.Add(-time.Second))
	_, err = w.service().Send(t.Context(), r)
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(r.Report.Warnings), "in the past")
}

// corrected is a store whose rows all differ from what is asked.
type corrected struct{ *world }

func (c corrected) Insert(ctx context.Context, rows []delivery.NewRow) ([]delivery.Inserted, error) {
	out, err := c.world.Insert(ctx, rows)
	for i := range out {
		out[i].OtherContent, out[i].OtherTime = !out[i].New, !out[i].New
	}
	return out, err
}

func TestACorrectionIsNotSilent(t *testing.T) {
	t.Parallel()
	w := newWorld()
	r := list("a@x.test\n\ufeffa@x.test\u200b")
	receipt, err := w.service(func(c *Config) { c.Store = corrected{w} }).Send(t.Context(), r)
	require.NoError(t, err)
	require.Equal(t, Receipt{Campaign: "spring", Read: 2, New: 1, Known: 1}, receipt)
	require.Regexp(t, "^line 2: the list names this address twice.* not used$", r.Report.Warnings[0])
	r = list("a@x.test")
	_, err = w.service(func(c *Config) { c.Store = corrected{w} }).Send(t.Context(), r)
	require.NoError(t, err)
	require.Regexp(t, "line 1: .*another text.*use a new id.*line 1: .*another time", fmt.Sprint(r.Report.Warnings))
}

func TestACampaignWithoutEmailsHasAWarning(t *testing.T) {
	t.Parallel()
	require.NotEmpty(t, stateOf("fxi", delivery.CampaignState{}).Warning)
	require.Empty(t, stateOf("fix", delivery.CampaignState{Total: 1}).Warning)
}

func TestNoEncodingIsGuessed(t *testing.T) {
	t.Parallel()
	unmarked := unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	for _, c := range []struct {
		body, encoding string
		line           int
	}{
		{encoded(t, charmap.Windows1252, "email;name\r\nb@x.test;Bob\r\na@x.test;Müller"), "windows-1252", 3},
		{encoded(t, charmap.Windows1254, "email,name\na@x.test,Ayşe Yılmaz"), "windows-1254", 2},
		{encoded(t, charmap.Windows1252, "email,Straße\na@x.test,"), "windows-1252", 1},
		{encoded(t, charmap.Windows1252, "email,unused\n"+strings.Repeat("b@x.test,\n", 2*headRows)+"a@x.test,é"), "latin1", 2*headRows + 2},
		{encoded(t, charmap.Windows1252, "[\n\"Zoë <a@x.test>\"]"), "windows-1252", 2},
		{encoded(t, unmarked, "email,name\na@x.test,Ann"), "utf-16le", 1},
		{encoded(t, unmarked, `{"to":"a@x.test"}`), "utf-16le", 1},
		{encoded(t, unmarked, `["a@x.test"]`), "utf-16le", 1},
	} {
		got, err := readAll(list(c.body))
		require.ErrorContains(t, err, fmt.Sprintf("line %d: not UTF-8", c.line), "%.80q", c.body)
		require.ErrorContains(t, err, "--encoding")
		require.NotContains(t, fmt.Sprint(got), "a@x.test")

		taken, said := imported(AddressList{}, c.body)
		require.NotContains(t, taken, "a@x.test")
		require.Contains(t, said, fmt.Sprintf("not read beyond line %d", c.line))

		r := list(c.body)
		r.Encoding = c.encoding
		got, err = readAll(r)
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(got), "a@x.test")
	}
}
