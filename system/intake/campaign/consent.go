package campaign

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"mailproof/system/delivery"
)

// columnKind is what a column of a campaign's list says about who may get the email.
type columnKind int

const (
	unrelatedColumn columnKind = iota
	consentColumn
	optOutColumn
	optOutTimeColumn
	// These two may be about something else, such as an order or an address.
	plainStatusColumn
	plainStateColumn
)

// Names and values, as [key] writes them.
var (
	plainStatusName = oneOf(`(email)?(contact|member|list|audience)?(status|statut)`)
	plainStateName  = oneOf(`(email)?(contact)?state (email)?(contact|member)?estado`)
	// consentPath is a field of an API that was written as a column, such as email_marketing_consent.state.
	consentPath = oneOf(`(subscriptions)?` + topic + `+consent` + topic + `*(state|status)?`)

	grantedValue = oneOf(`subscriber marketingcontact allow(ed)? granted given consent(ed)? accepted agreed (single|double|confirmed)optin`)
	refusedValue = oneOf(`withdrawn revoked denied`)
	// notOptedOutValue lacks "active" and "confirmed", which may describe the opt-out.
	notOptedOutValue = oneOf(`subscribed opt(ed)?in allow(ed)?`)
	noTimeValue      = oneOf(`0+ never`)
	// noSubscriberValue are the values of a subscription beside those of [subscribedValue] and of an unsubscribe.
	noSubscriberValue = oneOf(`no[nt]subscribed neversubscribed cleaned`)
)

var (
	// recordPrefix begins the name of a column in a CRM's report, as in "Contact: Email Opt Out".
	recordPrefix = regexp.MustCompile(`(?i)^\s*(contact|lead|customer|person|profile|member|subscriber|user)\s*[:.]`)
	// marketingSuffix names the kind of email that a column is about, as in "Opted out of email: Marketing Information".
	marketingSuffix = regexp.MustCompile(`(?i):\s*(marketing|newsletter|promotion)[^:]*$`)
)

func kindOf(column string) columnKind {
	withoutPrefix := recordPrefix.ReplaceAllString(column, "")
	withoutSuffix := marketingSuffix.ReplaceAllString(withoutPrefix, "")
	return cmp.Or(kindOfName(column), kindOfName(withoutPrefix), kindOfName(withoutSuffix))
}

func kindOfName(column string) columnKind {
	switch {
	case matches(leftAtColumn, crmLeftAtColumn)(column):
		return optOutTimeColumn
	case matches(leftColumn, crmLeftColumn)(column):
		return optOutColumn
	case matches(plainStatusName)(column):
		return plainStatusColumn
	case matches(plainStateName)(column):
		return plainStateColumn
	case matches(subscribedColumn, crmSubscribedColumn, statusColumn, crmStateColumn, consentPath)(column):
		return consentColumn
	}
	return unrelatedColumn
}

// read returns subscribed, left or unclear.
func (k columnKind) read(cell string) consent {
	switch k {
	case optOutColumn:
		return readOptOut(cell)
	case optOutTimeColumn:
		if matches(noTimeValue)(cell) {
			return subscribed
		}
		if byTime(cell) == left {
			return left
		}
		return readOptOut(cell)
	case plainStateColumn: // NO and ON may be places
		return readConsentWord(cell)
	}
	return readConsent(cell)
}

func readConsent(cell string) consent {
	if isEmpty(cell) {
		return unclear
	}
	isYes, ok := parseAnswer(cell)
	switch {
	case !ok:
		return readConsentWord(cell)
	case isYes:
		return subscribed
	}
	return left
}

func readConsentWord(cell string) consent {
	switch {
	case matches(grantedValue)(cell):
		return subscribed
	case matches(refusedValue)(cell):
		return left
	}
	return byStatus(cell)
}

func readOptOut(cell string) consent {
	if isEmpty(cell) || isMissingMark(cell) || matches(notOptedOutValue)(cell) {
		return subscribed
	}
	isYes, ok := parseAnswer(cell)
	switch {
	case ok && !isYes:
		return subscribed
	case ok, byStatus(cell) == left:
		return left
	}
	return unclear
}

// parseAnswer is [parseBool] without the values that only lose their doubt in a [key], such as -1 and "yes?".
func parseAnswer(cell string) (isYes, ok bool) {
	if strings.HasPrefix(trim(cell), "-") || strings.Contains(cell, "?") {
		return false, false
	}
	return parseBool(cell)
}

// showsSubscription reports that a cell makes a plain Status or State a column of consent. An unsubscribe alone does
// not do so for a State, whose other values may be places.
func (k columnKind) showsSubscription(cell string) bool {
	if matches(subscribedValue)(cell) {
		return true
	}
	return k == plainStatusColumn && matches(reasonValues[delivery.ReasonUnsubscribed], noSubscriberValue)(cell)
}

// gate is a column that can leave a row out of a campaign.
type gate struct {
	index int
	kind  columnKind
	// strict is set if an unknown value leaves its row out, as one that refuses does.
	strict bool
}

func gatesOf(names []string, to int) (gates []gate) {
	for i, name := range names {
		kind := kindOf(name)
		if i != to && kind != unrelatedColumn {
			gates = append(gates, gate{index: i, kind: kind, strict: kind != plainStatusColumn && kind != plainStateColumn})
		}
	}
	return gates
}

// errOptedOut stands for a row that is valid, and gets no email.
var errOptedOut = errors.New("the recipient has opted out")

// checkConsent returns [errOptedOut] unless each gate lets the row through, and notes why.
func (t *table) checkConsent(cells []string, line int) error {
	for _, g := range t.gates {
		s := status{column: t.columns.names[g.index], cell: cellAt(cells, g.index)}
		s.says = g.kind.read(s.cell)
		switch {
		case s.says == subscribed, s.says == unclear && !g.strict:
			continue
		case s.says == left && g.kind == optOutTimeColumn: // each time would be a warning of its own
			t.notes.line(line, fmt.Sprintf("skipped: column %.60q says that the recipient wants no marketing", s.column))
		case s.says == left:
			t.notes.line(line, fmt.Sprintf("skipped: column %s, so the recipient wants no marketing", s))
		case isEmpty(s.cell):
			t.notes.line(line, fmt.Sprintf("skipped: column %.60q is empty, which is no consent", s.column))
		default:
			t.notes.line(line, fmt.Sprintf("skipped: column %s, which is not known to allow marketing", s))
		}
		return errOptedOut
	}
	return nil
}
