package campaign

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"strings"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// Line is one recipient: {"to":"a@x","data":{…}}. A field that is not known is an
// error: a typing error in a name would send half an email to everybody.
type Line struct {
	To   string                `json:"to"`
	Data contract.CampaignData `json:"data"`

	number int // of the line in the list
	entry  int // of a JSON array, which may be one line; from 1
	// cells are those of a table's row, or the members of a JSON object that is imported. names are those of the
	// columns so far: a later object may add some.
	names, cells []string
	// suppression is what an imported line says beside its address. It has a hash only if notifyd has exported it.
	suppression delivery.Suppression
}

func (l Line) invalid(err error) error {
	if l.entry > 0 {
		err = fmt.Errorf("entry %d: %w", l.entry, err)
	}
	invalid := &LineError{Line: l.number, Reason: err.Error()}
	if errors.Is(err, errConflict) {
		return conflictingLine{invalid}
	}
	return invalid
}

const (
	// maxLine, in bytes, holds the longest text of an email even if all of it is written as \uXXXX.
	maxLine = 1 << 20
	// maxBatchBytes bounds a batch of long lines, so that memory is bounded by
	// bytes and not by lines.
	maxBatchBytes = 1 << 20
)

// format returns the next recipient as it is written. After a [LineError] that is no [lastLine], it can go on.
type format func() (Line, error)

// lastLine is an invalid line after which the start of the next one is not known.
type lastLine struct{ *LineError }

func (e lastLine) Unwrap() error { return e.LineError }

// conflictingLine is an invalid line whose columns disagree on whether its reader is subscribed.
type conflictingLine struct{ *LineError }

func (e conflictingLine) Unwrap() error { return e.LineError }

// lines is one reading of a list in any of its formats, for a campaign or an import.
type lines struct {
	request Request
	notes   *notes
	read    format
	columns columns // of a table
	seen    bool    // a recipient, valid or not

	// A first reading finds these: one for a campaign, the other for an import.
	audience *audience
	statuses []importColumn

	optedOut int // the lines that were skipped
}

func openLines(list io.Reader, r Request, n *notes) (*lines, error) {
	t, err := openText(list, r.Encoding)
	if err != nil {
		return nil, err
	}
	l := &lines{request: r, notes: n}
	object := parse
	if r.onlyAddresses {
		object = (&objects{request: r}).parse
	}
	switch start := t.ahead(2); {
	case start == "{\n", start == "{\r":
		l.read = jsonValues(t, object, false)
	case strings.HasPrefix(start, "{"):
		l.read = jsonLines(t, object)
	case len(start) == 2 && start[0] == '[' && strings.Contains("{\"]\r\n", start[1:]):
		l.read = jsonValues(t, object, true)
	default:
		table, err := openTable(t, r, n)
		if err != nil {
			return nil, err
		}
		l.read = table.next
		l.columns = table.columns
	}
	return l, nil
}

var errNoRecipients = fmt.Errorf("%w: the list has no recipients", ErrInvalid)

// next returns a recipient with a valid address, or io.EOF, a [LineError], [ErrInvalid] or [ErrBody].
func (l *lines) next() (Line, error) {
	one, err := l.read()
	for err == nil && l.skips(one) {
		l.seen = true
		l.optedOut++
		one, err = l.read()
	}
	if errors.Is(err, io.EOF) && !l.seen {
		return one, errNoRecipients
	}
	l.seen = true
	if err != nil {
		return one, err
	}
	if err := l.complete(&one); err != nil {
		return one, one.invalid(err)
	}
	return one, nil
}

// skips reports a row that gets no email. It needs no address, and no valid field.
func (l *lines) skips(one Line) bool {
	if l.audience == nil {
		return false
	}
	why := l.audience.whySkipped(one)
	if why != "" {
		l.notes.line(one.number, "skipped: "+why)
	}
	return why != ""
}

// nextChecked is next for a campaign, with the checks of the email itself.
func (l *lines) nextChecked() (Line, error) {
	one, err := l.next()
	if err != nil {
		return one, err
	}
	d := one.Data
	err = l.request.templates.CheckCampaign(l.request.Template, d)
	if err != nil && l.request.Template == contract.TemplateOffer && (d.Headline == "" || d.Text == "") {
		err = fmt.Errorf("%w: give it in the list, or once for all with --headline and --text (over HTTP: headline, text)", err)
	}
	if err != nil {
		return one, one.invalid(err)
	}
	l.warn(one)
	return one, nil
}

// batch returns the next lines. With the last ones it also returns why they end, see next.
func (l *lines) batch(most int) ([]Line, error) {
	var out []Line
	for size := 0; len(out) < most && size < maxBatchBytes; {
		one, err := l.next()
		if err != nil {
			return out, err
		}
		one.cells = nil // they would keep the whole row in memory
		d := one.Data
		out, size = append(out, one), size+len(d.Headline)+len(d.Text)+len(d.Name)+len(d.Locale)+len(d.Link)+len(d.Fields)
	}
	return out, nil
}

// complete checks the address, and fills in what the line leaves to the common fields.
func (l *lines) complete(one *Line) error {
	if one.suppression.Hash != "" { // it was suppressed as it stands
		return nil
	}
	if l.columns.fields != nil {
		if err := l.columns.fill(one); err != nil {
			return err
		}
	}
	to, name, err := recipient(one.To)
	if err != nil {
		return fmt.Errorf("to: %w", err)
	}
	one.To = to
	if l.request.onlyAddresses {
		return l.checkStatus(one)
	}
	d, common := &one.Data, l.request.Common
	d.Name = cmp.Or(realName(d.Name), realName(name), common.Name)
	d.Headline = cmp.Or(d.Headline, common.Headline)
	d.Text = cmp.Or(d.Text, common.Text)
	d.Link = cmp.Or(trim(d.Link), trim(common.Link))
	d.Locale = cmp.Or(trim(d.Locale), trim(common.Locale))
	d.Fields, err = withCommon(d.Fields, common.Fields)
	return err
}

// checkStatus refuses a row of an import whose recipient may be subscribed, and finds the reason of any other.
func (l *lines) checkStatus(one *Line) error {
	if one.cells == nil {
		return nil
	}
	statuses := statusesOf(one.cells, l.statuses)
	one.suppression.Reason = reasonOf(statuses)
	return checkLeft(statuses)
}

// withCommon adds the common fields that a line does not have.
func withCommon(own, common contract.Fields) (contract.Fields, error) {
	if own == "" || common == "" {
		return cmp.Or(own, common), nil
	}
	all, errCommon := common.Decode()
	values, errOwn := own.Decode()
	if err := errors.Join(errCommon, errOwn); err != nil {
		return "", err
	}
	maps.Copy(all, values)
	raw, err := marshal(all)
	return contract.Fields(raw), err
}

// languageTag is a locale that may be shown: other values may be personal.
var languageTag = regexp.MustCompile(`^[A-Za-z]{2,3}([-_][A-Za-z0-9]{2,4}){0,2}$`)

// warn notes what is valid but probably not meant.
func (l *lines) warn(one Line) {
	d := one.Data
	if _, domain, _ := strings.Cut(one.To, "@"); !strings.Contains(domain, ".") {
		l.notes.line(one.number, "the domain of the address has no dot, so the email will probably not arrive")
	}
	if strings.ContainsRune(d.Name+d.Headline+d.Text, '\ufffd') {
		l.notes.line(one.number, "a letter was lost when the list was saved (U+FFFD)")
	}
	if d.Locale == "" {
		return
	}
	used, ok := l.request.templates.Locale(l.request.Template, d.Locale)
	if ok {
		return
	}
	if languageTag.MatchString(d.Locale) {
		l.notes.line(one.number, fmt.Sprintf("locale %q has no template, so %s is used", d.Locale, used))
	} else {
		l.notes.line(one.number, "the locale is no code such as en or vi, so "+used+" is used")
	}
}

// marshal leaves <, > and & as they are: nobody embeds a payload in a page.
func marshal(v any) ([]byte, error) {
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return nil, fmt.Errorf("payload: %w", err)
	}
	return bytes.TrimSuffix(out.Bytes(), []byte{'\n'}), nil
}
