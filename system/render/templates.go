package render

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"mailproof/system/contract"
)

// defaultLocale is the fallback locale unless another is named, and the last resort after that.
const defaultLocale = "en"

// Templates are the built-in templates and those of a folder. They do not change, and several
// goroutines may use them. A nil *Templates has the built-in ones.
type Templates struct {
	byName map[string]map[string]*translation // by template, then by locale
	sms    *Templates                         // nil in the templates of SMS themselves
	// fallback is for a recipient without a locale, or with one that the template lacks.
	fallback string
	declared []string // the lines of [declaredFile]
}

// builtIn cannot fail unless the program is built wrongly, and then [LoadTemplates] says why.
var builtIn = sync.OnceValues(func() (*Templates, error) { return loadTemplates("", defaultLocale) })

// LoadTemplates is [LoadTemplatesWithFallback] with English.
func LoadTemplates(folder string) (*Templates, error) { return LoadTemplatesWithFallback(folder, "") }

// LoadTemplatesWithFallback reads and checks the templates of a folder, and adds the built-in ones that it does
// not replace. "" means no folder, and English as the fallback locale. The error names the mistake of each file,
// with its line.
func LoadTemplatesWithFallback(folder, locale string) (*Templates, error) {
	fallback := cmp.Or(wantedTag(locale), defaultLocale)
	if folder == "" && fallback == defaultLocale {
		return builtIn()
	}
	return loadTemplates(folder, fallback)
}

// commonParts are what a folder has for all of its templates.
type commonParts struct {
	schemes, declared []string
	shared            definitions
	images            imageFolder
}

func loadTemplates(folder, fallback string) (*Templates, error) {
	files, err := chooseFiles(folder)
	if err != nil {
		return nil, err
	}
	schemes, err := readSchemes(folder)
	if err != nil {
		return nil, err
	}
	declared, err := readDeclared(folder)
	if err != nil {
		return nil, err
	}
	t := &Templates{byName: map[string]map[string]*translation{}, fallback: fallback, declared: declared}
	t.sms = &Templates{byName: map[string]map[string]*translation{}, fallback: fallback}
	c := commonParts{schemes: schemes, declared: declared, shared: definitions{}, images: imageFolder{folder, map[string]folderImage{}}}
	var problems, ofShared []error
	for i, f := range files {
		files[i].source, err = c.images.mark(f, declared)
		problems = append(problems, err)
		if f.isShared() {
			ofShared = append(ofShared, c.shared.add(files[i], declared))
		}
	}
	if err := errors.Join(ofShared...); err != nil { // each template would miss its definitions
		return nil, errors.Join(append(problems, err)...)
	}
	for _, f := range slices.DeleteFunc(files, templateFile.isShared) {
		if f.sms {
			problems = append(problems, t.sms.add(f, c))
		} else {
			problems = append(problems, t.add(f, c))
		}
	}
	if err := errors.Join(problems...); err != nil {
		return nil, err
	}
	if err := errors.Join(t.checkAll(), t.sms.checkAll(), t.checkTicketFallback(), t.sms.checkTicketFallback()); err != nil {
		return nil, err
	}
	return t, nil
}

func (t *Templates) checkAll() error {
	var problems []error
	for _, name := range slices.Sorted(maps.Keys(t.byName)) {
		locales := t.byName[name]
		for _, locale := range slices.Sorted(maps.Keys(locales)) {
			problems = append(problems, checkAtStart(name, locales[locale], !t.ofSMS() && forCampaigns(name, locales)))
		}
	}
	return errors.Join(problems...)
}

// checkTicketFallback makes sure that a ticket can be rendered whatever its locale. The built-in SMS has English as
// the last resort, and must not stop a shop that sends no SMS.
func (t *Templates) checkTicketFallback() error {
	const name = contract.TemplateTicketConfirmed
	locales := slices.Sorted(maps.Keys(t.byName[name]))
	isBuiltInSMS := t.ofSMS() && t.byName[name][locales[0]].files[0].builtIn
	if isBuiltInSMS || closestLocale(locales, t.fallback) != "" {
		return nil
	}
	extension := "txt"
	if t.ofSMS() {
		extension = "sms"
	}
	return fmt.Errorf("the ticket lacks the fallback locale %.40q, which a customer without one of its locales gets: "+
		"add the file %s.%.40[1]s.%[3]s, or set FALLBACK_LOCALE to one of: %s", t.fallback, name, extension, strings.Join(locales, ", "))
}

// chooseFiles lets an email or an SMS of the folder replace the built-in one of its name in all locales. Otherwise
// some readers would get the sample's words.
func chooseFiles(folder string) ([]templateFile, error) {
	embedded, err := fs.Sub(templateFiles, "templates")
	if err != nil {
		return nil, err
	}
	files, err := readTemplateFiles(embedded, "built-in")
	for i := range files {
		files[i].builtIn = true
	}
	if err != nil || folder == "" {
		return files, err
	}
	own, err := readTemplateFiles(os.DirFS(folder), folder)
	for _, f := range own {
		files = slices.DeleteFunc(files, func(b templateFile) bool {
			return b.template == f.template && b.sms == f.sms
		})
	}
	return append(files, own...), err
}

func (t *Templates) add(f templateFile, c commonParts) error {
	loose := func(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "-")) }
	for name := range t.byName {
		if name != f.template && loose(name) == loose(f.template) {
			return fmt.Errorf("%s: the template %s is spelt %s elsewhere; rename the file", f.path, f.template, name)
		}
	}
	if t.byName[f.template] == nil {
		t.byName[f.template] = map[string]*translation{}
	}
	locales := t.byName[f.template]
	tr := cmp.Or(locales[f.locale], newTranslation(c.schemes))
	locales[f.locale] = tr
	err := tr.parse(f, c.shared)
	if err != nil {
		return err
	}
	if f.html {
		tr.images, err = c.images.namedBy(tr.markup)
	}
	return errors.Join(err, checkLiteralText(f, c.declared), tr.lenient.parse(f, c.shared))
}

// checkAtStart finds what would make every email of a template fail. The fields of a ticket are
// known, so it is rendered with all of them and with none.
func checkAtStart(name string, tr *translation, campaign bool) error {
	if tr.text == nil {
		return fmt.Errorf("%s: needs a .txt file of the same name, which has the subject and the plain text. %s", tr.files[0].path, ifShared)
	}
	if campaign {
		return checkUnsubscribe(tr)
	}
	if name != contract.TemplateTicketConfirmed {
		return nil
	}
	full := contract.EventData{Name: "Ann", Event: "Final", Seats: []string{"A1", "A2"}, Amount: "90.00", Currency: "EUR"}
	fields := newView(Rendering{BookingID: "b1", Data: full}).ofTicket()
	for _, f := range tr.files {
		for _, field := range slices.Sorted(maps.Keys(f.fields)) {
			if fields[field] == nil {
				return fmt.Errorf("%s: a ticket has no field %s; it has %s", f.fields[field], field, strings.Join(slices.Sorted(maps.Keys(fields)), ", "))
			}
		}
	}
	if _, err := tr.execute(fields); err != nil {
		return err
	}
	full.Name, full.Event = "Ann & Bob O'Neil", "Final: A & B (live)" // these can spoil a link or a style
	if _, err := tr.execute(newView(Rendering{BookingID: "b1", Data: full}).ofTicket()); err != nil {
		return fmt.Errorf("%w (for a booking with the name %q and the event %q)", err, full.Name, full.Event)
	}
	if _, err := tr.execute(newView(Rendering{BookingID: "b1"}).ofTicket()); err != nil {
		return fmt.Errorf("%w (for a booking that has only its id)", err)
	}
	return nil
}

func checkUnsubscribe(tr *translation) error {
	because := ""
	for _, f := range tr.files {
		if place := f.fields[fieldUnsubscribe]; place != "" {
			because = "; it is one because of " + place
		}
	}
	for _, f := range tr.files {
		if f.fields[fieldUnsubscribe] == "" {
			return fmt.Errorf("%s: must show {{.%s}}, as each file of a campaign's template must%s", f.path, fieldUnsubscribe, because)
		}
	}
	return nil
}

func (t *Templates) all() map[string]map[string]*translation {
	if t == nil {
		if t, _ = builtIn(); t == nil {
			return nil
		}
	}
	return t.byName
}

// Names returns the names of the templates, sorted. Those of SMS are apart: see [Templates.SMS].
func (t *Templates) Names() []string { return slices.Sorted(maps.Keys(t.all())) }

// Campaigns returns the templates that a marketing email may have: those that show {{.Unsubscribe}}.
func (t *Templates) Campaigns() []string {
	return slices.DeleteFunc(t.Names(), func(name string) bool { return !t.isCampaign(name) })
}

func (t *Templates) isCampaign(name string) bool {
	return !t.ofSMS() && forCampaigns(name, t.all()[name])
}

func (t *Templates) ofSMS() bool { return t != nil && t.sms == nil }

func forCampaigns(name string, locales map[string]*translation) bool {
	for _, tr := range locales {
		if slices.ContainsFunc(tr.files, func(f parsedFile) bool { return f.fields[fieldUnsubscribe] != "" }) {
			return name != contract.TemplateTicketConfirmed
		}
	}
	return name == contract.TemplateOffer
}

// Locales returns the locales of a template, sorted and in lower case; none if there is no such template.
func (t *Templates) Locales(name string) []string { return slices.Sorted(maps.Keys(t.all()[name])) }

// Fields returns the fields that a template reads in any of its locales, sorted.
func (t *Templates) Fields(name string) (fields []string) {
	for _, tr := range t.all()[name] {
		for _, f := range tr.files {
			fields = slices.AppendSeq(fields, maps.Keys(f.fields))
		}
	}
	slices.Sort(fields)
	return slices.Compact(fields)
}

// Locale returns the locale in which a reader gets a template: for "pt-BR" the first of pt-br, pt,
// another pt-…, the fallback locale, en, and the template's only locale; "" if it has none of them. ok is false if
// the reader asked for another language than that.
func (t *Templates) Locale(name, wanted string) (used string, ok bool) {
	locales := t.Locales(name)
	used = closestLocale(locales, wantedTag(wanted))
	if used != "" {
		return used, true
	}
	used = cmp.Or(closestLocale(locales, t.fallbackLocale()), closestLocale(locales, defaultLocale))
	if len(locales) == 1 {
		used = locales[0]
	}
	return used, used != "" && localeTag(wanted) == ""
}

func (t *Templates) fallbackLocale() string {
	if t == nil {
		return defaultLocale
	}
	return t.fallback
}

// wantedTag also reads a locale of Unix, such as vi_VN.UTF-8.
func wantedTag(locale string) string {
	tag, _, _ := strings.Cut(localeTag(locale), ".")
	return tag
}

func closestLocale(locales []string, tag string) string {
	for more := true; more; tag, _, more = strings.CutLast(tag, "-") {
		if slices.Contains(locales, tag) {
			return tag
		}
	}
	for _, l := range locales {
		if strings.HasPrefix(l, tag+"-") {
			return l
		}
	}
	return ""
}

func (t *Templates) find(name, locale string) (*translation, error) {
	if t.all()[name] == nil && t.ofSMS() {
		return nil, fmt.Errorf("there is no template %.100q for SMS; add a file NAME.LOCALE.sms, or use one of: %s", name, strings.Join(t.Names(), ", "))
	}
	if t.all()[name] == nil {
		return nil, fmt.Errorf("there is no template %.100q; use one of: %s", name, strings.Join(t.Names(), ", "))
	}
	used, _ := t.Locale(name, locale)
	if used == "" {
		return nil, fmt.Errorf("template %s has neither the locale %.40q nor %s; it has %s", name, locale, t.fallbackLocale(), strings.Join(t.Locales(name), ", "))
	}
	return t.all()[name][used], nil
}

// Check returns an error if the template does not exist, if it needs a field that the data lacks, or if
// the data has a field that it never reads. The error names the field. For campaigns, see
// [Templates.CheckCampaign].
func (t *Templates) Check(name, locale string, data contract.Fields) error {
	_, err := t.check(contract.Email, name, locale, data)
	return err
}

// check allows the fields of both channels, so that the same data fits the email and the SMS of one name.
func (t *Templates) check(c contract.Channel, name, locale string, data contract.Fields) (*checkedParts, error) {
	tr, err := t.of(c).find(name, locale)
	if err != nil {
		return nil, err
	}
	fields, err := decodeFields(data)
	if err != nil {
		return nil, err
	}
	p, err := tr.execute(fields)
	unknown := t.checkFieldsAreKnown(name, tr, fields)
	if unknown != nil && err != nil { // a misspelt field is both
		return nil, fmt.Errorf("%w. Also: %w", unknown, err)
	}
	return &checkedParts{p, tr}, cmp.Or(unknown, err)
}

// checkFieldsAreKnown names the first field that no locale of the template reads.
func (t *Templates) checkFieldsAreKnown(name string, tr *translation, fields map[string]any) error {
	var unread []string
	for field := range fields {
		if !slices.ContainsFunc(tr.files, func(f parsedFile) bool { return f.readsAll || f.fields[field] != "" }) {
			unread = append(unread, field)
		}
	}
	if len(unread) == 0 {
		return nil
	}
	slices.Sort(unread)
	known := slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.Fields(name), t.SMS().Fields(name)))))
	for _, field := range unread {
		if !slices.Contains(known, field) {
			return fmt.Errorf("template %s has no field %.100q; it has: %s", name, field, cmp.Or(strings.Join(known, ", "), "none"))
		}
	}
	return nil
}
