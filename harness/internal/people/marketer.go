package people

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/targets"
)

// Of the lists that a marketer checks with a dry run, some are sent, and a few of those by the command.
const (
	listsChecked = 120
	sendEvery    = 4
	commandEvery = 40
)

// SubmitLists hands in lists in every format, with invalid lines among the others, and campaigns that must be refused whole.
func SubmitLists(ctx context.Context, p *Person) {
	for i := range listsChecked {
		id := fmt.Sprintf("%s.%d", p.ID, i)
		l := drawList(p.Rand, id)
		p.expect(ctx, p.submit(id, l, true, false), l.checked())
		if i%sendEvery == 0 {
			p.expect(ctx, p.submit(id, l, false, i%commandEvery == 0), l.sent(), p.offers(id, l.query.Get("template"), time.Time{}, l.accepted())...)
		}
		if i == 0 {
			p.expect(ctx, p.request(http.MethodGet, "/campaigns/"+id, nil), done(fmt.Sprintf(`"total":%d,`, len(l.accepted()))))
		}
	}
	p.refusedLists(ctx)
	p.warnedLists(ctx)
}

// warnedLists are accepted with a warning. A second call for a reader changes no email.
func (p *Person) warnedLists(ctx context.Context) {
	id := p.ID + ".warned"
	for body, warning := range map[string]string{"ann@localhost": "no dot", "email,name\nANN,Zo\ufffd": "U+FFFD"} {
		p.expect(ctx, p.submit(id, refusedList{body: body}.list(id), true, true), done(warning))
	}
	first := reader{address: id + "@readers.test", headline: "Half price", text: "Tonight only."}
	p.expect(ctx, p.submit(id, refusedList{body: "ANN"}.list(id), false, false), done(), p.offers(id, "offer", time.Time{}, []reader{first})...)
	p.expect(ctx, p.submit(id, refusedList{body: "ANN", query: "text=Tomorrow"}.list(id), false, false), done("another text"))
	p.expect(ctx, p.submit(id, refusedList{body: "ANN", query: "expires_at=2100-01-01T00:00:00Z"}.list(id), false, false), done("another time"))
}

func (p *Person) submit(id string, l list, dryRun, byCommand bool) step {
	query := maps.Clone(l.query)
	if dryRun {
		query.Set("dry_run", "true")
	}
	if !byCommand {
		return p.request(http.MethodPost, "/campaigns/"+url.PathEscape(id)+"/mails?"+query.Encode(), l.body)
	}
	args := []string{"campaign", "send", id}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		args = append(args, "--"+strings.ReplaceAll(name, "_", "-")+"="+query.Get(name))
	}
	return p.withFile(l.body, append(args, "--file")...)
}

// receipt is the answer to a list.
type receipt struct {
	Read, New, Known, Suppressed int
	OptedOut                     int                  `json:"opted_out"`
	BadLines                     []struct{ Line int } `json:"bad_lines"`
}

// checked is the answer to a dry run.
func (l list) checked() wish {
	return wish{fmt.Sprintf("%d recipients, %d skipped lines, the invalid lines %v and the warnings %q", len(l.valid), l.skipped, l.invalid, l.warnings), func(a answer) bool {
		var r receipt
		return a.final() && a.decode(&r) && a.done == (len(l.invalid) == 0) && a.has(l.warnings...) &&
			r.Read == len(l.valid)+l.skipped && r.OptedOut == l.skipped &&
			slices.EqualFunc(r.BadLines, l.invalid, func(bad struct{ Line int }, line int) bool { return bad.Line == line })
	}}
}

// sent is the answer to the list itself.
func (l list) sent() wish {
	var stops []string
	accepted := len(l.accepted())
	skipped := l.skipped
	if len(l.invalid) > 0 {
		stops = []string{fmt.Sprintf("line %d: ", l.invalid[0])}
		skipped = 0
	}
	return wish{fmt.Sprintf("%d accepted lines, %d skipped ones, and the error %q", accepted, skipped, stops), func(a answer) bool {
		var r receipt
		return a.decode(&r) && a.done == (stops == nil) && a.has(stops...) &&
			r.New+r.Known == accepted && r.OptedOut == skipped && r.Read == accepted+skipped
	}}
}

// couponTemplate is a campaign's template with fields of its own.
const couponTemplate = targets.CouponTemplate

// offers asks for the email of each reader.
func (p *Person) offers(id, template string, sendAfter time.Time, readers []reader) (all []evidence.Op) {
	for _, r := range readers {
		email := p.Desk.Offer(r.name(), r.locale, r.headline, r.text, r.link)
		if template == couponTemplate {
			email.Template = couponTemplate
			link := email.Headers["List-Unsubscribe"]
			email.Headers["Subject"] = "A coupon for " + r.greeted
			email.Text = "Your code is " + r.code + ".\n\n" + strings.Trim(link, "<>") + "\n"
			email.HTML = []string{"Your code is " + r.code + ".", "[" + strings.Trim(link, "<>") + "]Unsubscribe"}
		}
		all = append(all, evidence.Op{Name: "campaign", Key: "campaign:" + id, Campaign: &evidence.Campaign{
			ID: id, Recipients: []string{r.address}, Keys: []string{targets.CampaignKey(id, r.address)}, Emails: []evidence.Email{email}, SendAfter: sendAfter,
		}})
	}
	return all
}

// refusedList gives no email. ANN in its body is an address, and named is a part of the refusal.
type refusedList struct{ body, query, named string }

func refusedLists() []refusedList {
	hour := func(n time.Duration) string { return time.Now().Add(n * time.Hour).UTC().Format(time.RFC3339) }
	return []refusedList{
		{"", "", "no recipients"},
		{"email,name\n", "", "no recipients"},
		{"PK\x03\x04ANN", "", "spreadsheet"},
		{"%PDF-1.7\nANN", "", "PDF"},
		{"Ann\nBob\n", "", "no email address"},
		{"id,login\n7,ANN\n", "", "address_column"},
		{"email,to\nANN,ANN\n", "", "both hold addresses"},
		{"email,name\nANN,Ann\n", "address_column=login", `no column "login"`},
		{"email,name,NAME\nANN,Ann,Bob\n", "", "mean the same"},
		{"email,code,Code\nANN,a,b\n", "template=" + couponTemplate, "mean the same"},
		{"ANN\nemail,name\nANN,Ann\n", "", "above the header"},
		{"Readers\n" + `{"to":"ANN"}`, "", "JSON follows"},
		{"email,name\nANN,\"Ann\n", "", "not closed"},
		{"email,name\nANN,\"Ann\nANN,Bob\"\n", "", "not closed"},
		{"email,name\nANN,\"Ann\"s\nANN,Bob\n", "", "wrong place"},
		{"email,name\nANN,#REF!\n", "", "formula"},
		{"email,GDPR Consent\nANN,no\n", "", "--send-if"},
		{"email,Newsletter\nANN,maybe\n", "", "--ignore-column"},
		{"email,Plan\nANN,Free\n", "send_if=Plan%3DPro", "no row has"},
		{"email,text\nANN,Tomorrow.\n", "", "no email would show --text"},
		{"email,name\nANN,\xc0\xed\xed\xe0\n", "", "not UTF-8"},
		{"email,name\nANN,Zo\xeb\n", "", "--encoding"},
		{"email,name\nANN," + strings.Repeat("n", 1<<20), "", "longer than"},
		{`{"to":"ANN","data":{"name":"Zo` + "\xeb" + `"}}`, "", "not UTF-8"},
		{`["Zo` + "\xeb" + `.ANN"]`, "", "not UTF-8"},
		{`{"to":"ANN"} {"to":"ANN"}`, "", "more than one"},
		{`[{"to":"ANN"`, "", "middle of the JSON"},
		{`[{"to":"ANN",}]`, "", "entry 1"},
		{`["` + strings.Repeat("n", 2<<20), "", "longer than"},
		{"[]\nANN", "", "after the end"},
		{"ANN", "text=", "text"},
		{"ANN", "encoding=klingon", "klingon"},
		{"ANN", "template=" + targets.CodeTemplate, "unknown template"},
		{"ANN", "name=Zo%EB", "UTF-8"},
		{"ANN", "fields=[1]", "fields"},
		{"ANN", "expires_at=" + hour(-1), "in the past"},
		{"ANN", "expires_at=" + hour(1) + "&send_after=" + hour(2), "expire before"},
	}
}

func (p *Person) refusedLists(ctx context.Context) {
	for i, c := range refusedLists() {
		id := fmt.Sprintf("%s.refused-%d", p.ID, i)
		l := c.list(id)
		p.expect(ctx, p.submit(id, l, false, false), refused(http.StatusBadRequest, c.named))
		if i%4 == 0 {
			p.expect(ctx, p.submit(id, l, true, false), refused(http.StatusBadRequest, c.named))
		}
	}
	for _, method := range []string{http.MethodGet, http.MethodDelete} {
		p.expect(ctx, p.request(method, "/campaigns/no%20id!", nil), refused(http.StatusBadRequest, "id"))
	}
	stopped, l := p.ID+".stopped", refusedList{body: "ANN"}.list(p.ID+".stopped")
	p.expect(ctx, p.submit("no id!", l, false, false), refused(http.StatusBadRequest, "id"))
	p.expect(ctx, p.request(http.MethodDelete, "/campaigns/"+stopped, nil), done("warning"))
	p.expect(ctx, p.submit(stopped, l, false, false), refused(http.StatusConflict, "stopped"))
}

func (c refusedList) list(id string) list {
	query := url.Values{"template": {"offer"}, "headline": {"Half price"}, "text": {"Tonight only."}}
	changed, _ := url.ParseQuery(c.query) // a test reads each
	maps.Copy(query, changed)
	return list{body: []byte(strings.ReplaceAll(c.body, "ANN", id+"@readers.test")), query: query}
}
