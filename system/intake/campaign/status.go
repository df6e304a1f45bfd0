package campaign

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"mailproof/system/delivery"
)

// consent is what a cell says about its reader.
type consent int

const (
	unclear  consent = iota // its value is not known
	unmarked                // a column that marks those who have left is empty
	silent                  // the cell is about something else
	subscribed
	left        // or never agreed
	mayHaveLeft // says a column that is not enough for an import
)

// Columns and values of Mailchimp, Shopify and others, as [key] writes them.
var (
	leftAtColumn     = oneOf(`(unsub(scribed?)?|opt(ed)?out)(at|on|date|time) dateunsubscribed cleantime abgemeldetam`)
	leftColumn       = oneOf(`(is)?unsubscribed optout optedout abgemeldet`)
	subscribedColumn = oneOf(`(is)?subscribed accepts(email)?marketing angemeldet newsletter (email)?(marketing|newsletter)?(consent|opt(ed)?in)`)
	statusColumn     = oneOf(`(email)?(marketing|newsletter|subscription|subscriber|contact|member|consent|optin|anmelde)?(status|statut|estado) subscription`)

	yesValue        = oneOf(`yes y true 1 x ja wahr oui si`)
	noValue         = oneOf(`no n false 0 nein falsch non`)
	subscribedValue = oneOf(`subscribed active confirmed optedin optin angemeldet abonniert aktiv abonne inscrit suscrito`)
	leftValue       = oneOf(`unsubscribed? no[nt]subscribed neversubscribed optedout optout cleaned (hard)?bounced? complained complaint spam junk
		suppressed blocked blocklisted blacklisted abgemeldet ausgetragen gesperrt desabonne desinscrit dadodebaja afgemeld uitgeschreven`)
	// refusedCode is the status in a list of bounces: 550 or 5.1.1.
	refusedCode = regexp.MustCompile(`^\s*5(\d\d|\.\d\.\d{1,3})\s*$`)
)

// Columns and values of databases and CRMs.
var (
	crmLeftColumn = oneOf(`(person|hs)?(has|is)?` + topic + `*(unsub(scribed?)?|opt(ed)?out|suppressed|bl[ao]cklisted)(of|from)?` + topic + `*(flag|c)?
		(is)?(donot|dont)(allow|send)?(` + topic + `+|contact|market)(flag|c)? no(email|marketing|newsletter) dnc`)
	crmLeftAtColumn     = oneOf(topic + `+(unsub(scribed?)?|opt(ed)?out)(at|on|date|time)`)
	crmSubscribedColumn = oneOf(`(has|is)?` + topic + `*(subscribed|opt(ed)?in|consent(ed)?)(to|for)?` + topic + `*(flag|c)?
		(buyer)?(accepts?|allows?|wants?|receives?|can|okto)` + topic + `+ ` + topic + `+(allowed|permission) (is)?(emailable|contactable|marketable)`)
	// crmStateColumn may also be a part of an address.
	crmStateColumn = oneOf(topic + `*(contact|subscription|subscriber)?(state|status)`)

	// These two match the cell in lower case, not its key.
	crmYesValue = oneOf(`t 1\.0+ 1(\.0+)?e\+?0+ on checked vrai verdadero`)
	crmNoValue  = oneOf(`f 0\.0+ 0(\.0+)?e\+?0+ off unchecked faux falso`)

	crmLeftValue       = oneOf(`donot(email|contact|allow) nonmarketing(contact)?`)
	crmSubscribedValue = oneOf(`allow`)
)

// topic is a word for what a reader agrees to. It names no other channel, such as SMS, calls or postal mail.
const topic = `(all|bulk|global|emails?|marketing|newsletters?|promotions|promotional)`

func oneOf(words string) *regexp.Regexp {
	return regexp.MustCompile("^(" + strings.Join(strings.Fields(words), "|") + ")$")
}

// statusReader reads the cells of one column.
type statusReader func(cell string) consent

// readerOf returns nil for a column that is about something else.
func readerOf(column string) statusReader {
	switch k := key(column); {
	case leftAtColumn.MatchString(k):
		return byTime
	case leftColumn.MatchString(k):
		return byOptOut
	case subscribedColumn.MatchString(k):
		return byOptIn
	case statusColumn.MatchString(k):
		return byStatus
	}
	return nil
}

// crmReaderOf also knows the columns of CRMs. They are not enough for an import, which suppresses an address for good.
func crmReaderOf(column string) statusReader {
	if read := readerOf(column); read != nil {
		return read
	}
	switch k := key(column); {
	case crmLeftAtColumn.MatchString(k):
		return byTime
	case crmLeftColumn.MatchString(k):
		return byOptOut
	case crmSubscribedColumn.MatchString(k):
		return byOptIn
	case crmStateColumn.MatchString(k):
		return byState
	}
	return nil
}

// byState says nothing of a value such as Ohio.
func byState(cell string) consent {
	if _, isBool := parseBool(cell); isBool {
		return unclear
	}
	if byStatus(cell) == left {
		return left
	}
	return silent
}

func byOptOut(cell string) consent { return yesOrNo(cell, left, subscribed, unmarked) }

func byOptIn(cell string) consent { return yesOrNo(cell, subscribed, left, unclear) }

func yesOrNo(cell string, yes, no, empty consent) consent {
	if !filled(cell) || key(cell) == "null" || isMissingMark(cell) { // before parseBool: the key of \N is n
		return empty
	}
	isYes, ok := parseBool(cell)
	switch {
	case !ok:
		return byStatus(cell)
	case isYes:
		return yes
	}
	return no
}

func parseBool(cell string) (value, ok bool) {
	k := key(cell)
	if yesValue.MatchString(k) || crmYesValue.MatchString(lowerCell(cell)) {
		return true, true
	}
	return false, noValue.MatchString(k) || crmNoValue.MatchString(lowerCell(cell))
}

// lowerCell also drops the separators of a file that was saved twice.
func lowerCell(cell string) string { return strings.ToLower(strings.TrimRight(trim(cell), separators)) }

func isCRMValue(cell string) bool {
	lower := lowerCell(cell)
	return crmYesValue.MatchString(lower) || crmNoValue.MatchString(lower) || matches(crmLeftValue, crmSubscribedValue)(cell)
}

// byStatus is [byWord] for a column that is known to be about consent.
func byStatus(cell string) consent {
	switch k := key(cell); {
	case crmLeftValue.MatchString(k):
		return left
	case crmSubscribedValue.MatchString(k):
		return subscribed
	}
	return byWord(cell)
}

// byTime reads the time at which a reader has left.
func byTime(cell string) consent {
	if strings.ContainsAny(cell, "123456789") { // not 0000-00-00, N/A or never
		return left
	}
	return yesOrNo(cell, left, unmarked, unmarked)
}

func byWord(cell string) consent {
	switch k := key(cell); {
	case leftValue.MatchString(k), refusedCode.MatchString(cell):
		return left
	case subscribedValue.MatchString(k):
		return subscribed
	}
	return unclear
}

// status is a cell of a column that says whether a reader is subscribed.
type status struct {
	column, cell string
	says         consent
}

// String shows the value, unless a shifted cell has put an address there.
func (s status) String() string {
	if strings.Contains(s.cell, "@") {
		return fmt.Sprintf("%.60q holds an address", s.column)
	}
	return fmt.Sprintf("%.60q is %.30q", s.column, trim(s.cell))
}

func (s status) suggestsLeft() bool {
	return s.says == left || s.says == mayHaveLeft || reasonValues[delivery.ReasonComplained].MatchString(key(s.cell))
}

var errConflict = errors.New("the columns disagree")

// checkAgreement lets neither column win: an account may be active without marketing, and a reader who has come back
// may keep an old date.
func checkAgreement(statuses []status) error {
	stays := slices.IndexFunc(statuses, func(s status) bool { return s.says == subscribed })
	leaves := slices.IndexFunc(statuses, status.suggestsLeft)
	if stays < 0 || leaves < 0 {
		return nil
	}
	return fmt.Errorf("%w: %s, but %s. If this recipient must get no marketing, correct the row or, to ignore that column in every row, add --ignore-column %.60q",
		errConflict, statuses[stays], statuses[leaves], statuses[stays].column)
}

// withoutFlagsBesideBounce drops a database's flag, such as unsubscribed = f, from the row of a dead address. Both are
// true, and a list that a release has imported must stay valid.
func withoutFlagsBesideBounce(statuses []status) []status {
	isBounce := func(s status) bool { return s.says == left && reasonIn(s.cell) == delivery.ReasonBounced }
	if !slices.ContainsFunc(statuses, isBounce) {
		return statuses
	}
	return slices.DeleteFunc(slices.Clone(statuses), func(s status) bool { return s.says == subscribed && isCRMValue(s.cell) })
}

// checkLeft refuses a row that has a status, unless that is known to mean "has left".
func checkLeft(statuses []status) error {
	statuses = withoutFlagsBesideBounce(statuses)
	if err := checkAgreement(statuses); err != nil {
		return err
	}
	var doubt error
	hasLeft := false
	for _, s := range statuses {
		switch s.says {
		case subscribed:
			return fmt.Errorf("%s, so this recipient is subscribed: remove the row", s)
		case silent, mayHaveLeft:
		case left:
			hasLeft = true
		default:
			doubt = cmp.Or(doubt, fmt.Errorf("%s, which is not known to mean that the recipient has unsubscribed: "+
				"remove the row or, if all recipients on the list have unsubscribed, add --ignore-column %.60q", s, s.column))
		}
	}
	if hasLeft {
		return nil
	}
	return doubt
}

func (t *table) checkStatus(one *Line, cells []string) error {
	if !t.onlyAddresses {
		return t.checkConsent(cells, one.number)
	}
	var statuses []status
	for i, read := range t.columns.status {
		if read == nil {
			continue
		}
		cell := cellAt(cells, i)
		statuses = append(statuses, status{t.columns.names[i], cell, read(cell)})
	}
	one.suppression.Reason = reasonOf(statuses)
	return checkLeft(statuses)
}

// cellAt returns "" of a short row.
func cellAt(cells []string, i int) string {
	if i >= len(cells) {
		return ""
	}
	return cells[i]
}
