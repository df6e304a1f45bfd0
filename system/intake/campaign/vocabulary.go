package campaign

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"mailproof/system/delivery"
)

// This file has the names and values by which campaigns and imports know who wants marketing. Unless a comment says
// otherwise, the patterns match what [key] returns.

// consent is what a cell says about its recipient.
type consent int

const (
	unclear     consent = iota // its value is not understood
	silent                     // the cell is about something else
	subscribed                 // a yes
	signedUp                   // the time of a yes, which an export may keep after an unsubscribe
	unmarked                   // a column that marks those who have left is empty
	noConsent                  // neither a yes nor a refusal, such as "pending" or an empty cell
	left                       // an explicit no
	mayHaveLeft                // a no in a column that is not enough for an import
)

// columnKind is what a column says about who may get marketing.
type columnKind int

const (
	unrelatedColumn columnKind = iota
	optInColumn
	subscriptionColumn // has the status of a subscription
	optOutColumn
	optOutTimeColumn
	// These two may be about something else, such as an order or an address.
	plainStatusColumn
	plainStateColumn
)

// Columns of Mailchimp, Shopify and others.
var (
	leftAtColumn     = oneOf(`(unsub(scribed?|scription)?|opt(ed)?out)(at|on|date|time) dateunsubscribed cleantime abgemeldetam`)
	leftColumn       = oneOf(`(is)?unsubscribed optout optedout abgemeldet emaildisabled`)
	subscribedColumn = oneOf(`(is)?subscribed accepts(email)?marketing angemeldet newsletter (email)?(marketing|newsletter)?(consent|opt(ed)?in)`)
	statusColumn     = oneOf(`(email)?(marketing|newsletter|subscription|subscriber|contact|member|consent|optin|anmelde)?(status|statut|estado) subscription`)
	plainStatusName  = oneOf(`(email)?(contact|member|list|audience)?(status|statut)`)
	plainStateName   = oneOf(`(email)?(contact)?state (email)?(contact|member)?estado`)
)

// Columns of databases and CRMs.
var (
	crmLeftColumn = oneOf(`(person|hs)?(has|is)?` + topic + `*(unsub(scribed?)?|opt(ed)?out|suppressed|bl[ao]cklisted)(of|from)?` + topic + `*(flag|c)?
		(is)?(donot|dont)(allow|send)?(` + topic + `+|contact|market)(flag|c)? no(email|marketing|newsletter) dnc`)
	crmLeftAtColumn     = oneOf(topic + `+(unsub(scribed?)?|opt(ed)?out)(at|on|date|time)`)
	crmSubscribedColumn = oneOf(`(has|is)?` + topic + `*(subscribed|opt(ed)?in|consent(ed)?)(to|for)?` + topic + `*(flag|c)?
		(buyer)?(accepts?|allows?|wants?|receives?|can|okto)` + topic + `+ ` + topic + `+(allowed|permission) (is)?(emailable|contactable|marketable)`)
	crmStateColumn = oneOf(topic + `*(contact|subscription|subscriber)?(state|status)`)
	// consentPath is a field of an API that was written as a column, such as email_marketing_consent.state.
	consentPath = oneOf(`(subscriptions)?` + topic + `+consent` + topic + `*(state|status)?`)

	// recordPrefix begins the name of a column in a CRM's report, as in "Contact: Email Opt Out". It matches no key.
	recordPrefix = regexp.MustCompile(`(?i)^\s*(contact|lead|customer|person|profile|member|subscriber|user)\s*[:.]`)
	// marketingSuffix names the kind of email, as in "Opted out of email: Marketing Information". It matches no key.
	marketingSuffix = regexp.MustCompile(`(?i):\s*(marketing|newsletter|promotion)[^:]*$`)
)

// deactivatedColumn marks, by a yes or a time, the records that are out of use. Some products so mark an unsubscribe.
var deactivatedColumn = oneOf(`(date|is)?(deactivated|inactive|disabled|deleted|removed|archived|blocked|banned|suspended|erased|anonymi[sz]ed)(at|on|date|time|since)?
	(deaktiviert|geloscht|gesperrt|archiviert)(am|seit)?`)

// topic is a word for what a recipient agrees to. It names no other channel, such as SMS, calls or postal mail.
const topic = `(all|bulk|global|emails?|marketing|newsletters?|promotions|promotional)`

// consentHint is part of a name that is about consent, in a column that is not understood.
var consentHint = regexp.MustCompile(`consent|subscri|unsub|opt(ed)?(in|out)|newsletter|marketing|permission|gdpr|dsgvo|` +
	`donot|mailable|contactable|suppress|bl[ao]cklist|einwillig|zustimm|werbung|abonn|a[bn](ge)?meld|inscri|suscri|nieuwsbrief`)

// Values.
var (
	yesValue        = oneOf(`yes y true 1 x ja wahr oui si`)
	noValue         = oneOf(`no n false 0 nein falsch non`)
	subscribedValue = oneOf(`subscribed active confirmed optedin optin angemeldet abonniert aktiv abonne inscrit suscrito`)
	leftValue       = oneOf(`unsubscribed? notsubscribed optedout optout cleaned (hard)?bounced? complained complaint spam junk
		suppressed blocked blocklisted blacklisted abgemeldet ausgetragen gesperrt desabonne desinscrit dadodebaja afgemeld uitgeschreven`)
	// neverAgreedValue has neither agreed nor refused.
	neverAgreedValue = oneOf(`nonsubscribed neversubscribed nonmarketing(contact)?`)

	// These three count only in a column that is known to be about consent.
	grantedValue = oneOf(`subscriber marketingcontact allow(ed)? granted given consent(ed)? accepted agreed (single|double|confirmed)optin`)
	refusedValue = oneOf(`withdrawn revoked denied donot(email|contact|allow)`)
	waitingValue = oneOf(`pending unconfirmed inactive cancell?ed`)

	// notOptedOutValue lacks "active" and "confirmed", which may describe the opt-out.
	notOptedOutValue = oneOf(`subscribed opt(ed)?in allow(ed)?`)
	// noSubscriberValue are the values of a subscription beside those of [subscribedValue] and of an unsubscribe.
	noSubscriberValue = oneOf(`no[nt]subscribed neversubscribed cleaned`)
	// noTimeValue is what databases and languages write for a time that is not set.
	noTimeValue = oneOf(`0+ never (0000|00010101|19700101|01010001|01011970)[0tzuc]*`)
)

// These match the cell in lower case, not its key.
var (
	crmYesValue = oneOf(`t 1\.0+ 1(\.0+)?e\+?0+ on checked vrai verdadero`)
	crmNoValue  = oneOf(`f 0\.0+ 0(\.0+)?e\+?0+ off unchecked faux falso`)
	// refusedCode is the status in a list of bounces: 550 or 5.1.1.
	refusedCode = oneOf(`5\d\d 5\.\d\.\d{1,3}`)
	timeValue   = regexp.MustCompile(`^(\d{4}[-/.]\d\d?[-/.]\d\d?|\d\d?[-/.]\d\d?[-/.]\d\d(\d\d)?|` +
		`\d\d?\.?[ -]\pL{3,9}\.?[ -]\d\d(\d\d)?|\pL{3,9}\.? \d\d?,? \d{4})` +
		`([t, ]+\d\d?:\d\d(:\d\d(\.\d+)?)?\s?([ap]m)? ?(z|utc|gmt)? ?([+-]\d\d(:?\d\d)?)?)?$`)
)

func oneOf(words string) *regexp.Regexp {
	return regexp.MustCompile("^(" + strings.Join(strings.Fields(words), "|") + ")$")
}

func matches(patterns ...*regexp.Regexp) func(string) bool {
	return func(text string) bool {
		k := key(text)
		return slices.ContainsFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(k) })
	}
}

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
	case matches(subscribedColumn, crmSubscribedColumn)(column):
		return optInColumn
	case matches(statusColumn, crmStateColumn, consentPath)(column):
		return subscriptionColumn
	}
	return unrelatedColumn
}

func (k columnKind) read(cell string) consent {
	switch k {
	case optInColumn:
		return readOptIn(cell)
	case optOutColumn:
		return readOptOut(cell)
	case optOutTimeColumn:
		return readOptOutTime(cell)
	case plainStateColumn: // NO and ON may be places
		return readWord(cell)
	}
	return readConsent(cell)
}

func readOptIn(cell string) consent {
	says := readConsent(cell)
	switch {
	case says != unclear, !isTime(cell):
		return says
	case matches(noTimeValue)(cell):
		return noConsent
	}
	return signedUp
}

func readConsent(cell string) consent {
	isYes, ok := parseAnswer(cell)
	switch {
	case !ok:
		return readWord(cell)
	case isYes:
		return subscribed
	}
	return left
}

// readWord reads the status of a subscription, which is neither a yes nor a no.
func readWord(cell string) consent {
	switch {
	case matches(subscribedValue, grantedValue)(cell):
		return subscribed
	case matches(leftValue, refusedValue)(cell), refusedCode.MatchString(lowerCell(cell)):
		return left
	case isMissing(cell), matches(neverAgreedValue, waitingValue)(cell):
		return noConsent
	}
	return unclear
}

func readOptOut(cell string) consent {
	isYes, isAnswer := parseAnswer(cell)
	switch {
	case isMissing(cell):
		return unmarked
	case isAnswer && !isYes, matches(notOptedOutValue)(cell):
		return subscribed
	case matches(noTimeValue)(cell):
		return unmarked
	case isAnswer, isTime(cell), readWord(cell) == left:
		return left
	}
	return unclear
}

// readOptOutTime reads the time at which a recipient has left, in any format. It also reads a yes and a count.
func readOptOutTime(cell string) consent {
	if strings.ContainsAny(cell, "123456789") && !matches(noTimeValue)(cell) {
		return left
	}
	says := readOptOut(cell)
	if _, isAnswer := parseAnswer(cell); isAnswer && says == subscribed {
		return unmarked
	}
	return says
}

// parseAnswer reads a yes or a no. It leaves out the values that only lose their doubt in a [key], such as -1, "yes?" and \N.
func parseAnswer(cell string) (isYes, ok bool) {
	lower := lowerCell(cell)
	if strings.HasPrefix(lower, "-") || strings.Contains(lower, "?") || isMissingMark(cell) {
		return false, false
	}
	k := key(cell)
	if yesValue.MatchString(k) || crmYesValue.MatchString(lower) {
		return true, true
	}
	return false, noValue.MatchString(k) || crmNoValue.MatchString(lower)
}

// lowerCell also drops the separators of a file that was saved twice.
func lowerCell(cell string) string { return strings.ToLower(strings.TrimRight(trim(cell), separators)) }

func isTime(cell string) bool { return timeValue.MatchString(lowerCell(cell)) }

// showsSubscription reports that a cell makes a plain Status or State a column of consent. An unsubscribe alone does
// not do so for a State, whose other values may be places.
func (k columnKind) showsSubscription(cell string) bool {
	if matches(subscribedValue)(cell) {
		return true
	}
	return k == plainStatusColumn && matches(reasonValues[delivery.ReasonUnsubscribed], noSubscriberValue)(cell)
}
