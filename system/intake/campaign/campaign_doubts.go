package campaign

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Names of columns, as [key] writes them.
var (
	// harmlessColumn is in ordinary exports, and stops no email whatever it holds.
	harmlessColumn = oneOf(`(is)?taxexempt (is)?vip activesubscription complimentaryplan canseepaidcontent bestseller
		optin(time|ip) (gmt|dst)off lineitem(requiresshipping|taxable)`)
	// receivingHint is part of a name that is about receiving email, beside those of [consentHint].
	receivingHint = regexp.MustCompile(`complain|spam|bounce|mailinglist|promotions|promotional|receivee?mail|dont(send|e?mail|contact)|` +
		`(mails?|contact|communications?)(pref|frequency|disabled|enabled|allowed|blocked)|` +
		`рассылк|подпис|соглас|配信|同意|订阅|退订`)
	// refusalHint is part of a name whose cells mark those who get no email.
	refusalHint = regexp.MustCompile(`unsub|opt(ed)?out|complain|spam|donot|suppress|bl[ao]cklist|withdr|revok|ab(ge)?meld`)
	// agreementHint is part of a name that is never that of a count, as in "Consent received".
	agreementHint = regexp.MustCompile(`consent|opt(ed)?in|permission|gdpr|dsgvo|einwillig|zustimm`)
	// subscriberDetail describes a subscriber, and not the subscription.
	subscriberDetail = oneOf(`subscri(ber|ption)(id|key|hash|number|name|country|source(free|paid)?)`)
	// signUpDetail and leavingDetail say when, where or why. They are harmless beside a column that says whether.
	signUpDetail  = oneOf(`\w*(consent|optin|subscribed?|subscription)(at|on|date|time|timestamp|updatedat|ip|source|method|level)`)
	leavingDetail = oneOf(`unsub(scribe)?(campaign(title|id)|reason(other)?)`)
	// codeColumn has values that may look like a yes or a no: the country NO, the province ON, the language ja.
	codeColumn = oneOf(`\w*(country|province|region|language|locale|gender|sex|name)(code)? (billing|shipping|mailing|address)state cc land`)
)

// Names of columns, as [wordsOf] writes them.
var (
	otherChannelWord = anyWord(`sms mms phone push whatsapp whats\sapp calls? fax`)
	emailWord        = anyWord(`e?mails? newsletters?`)
	countWord        = anyWord(`counts? total number num quantity qty sent opens opened clicks clicked orders received dropped delivered
		bounces seen views plays played comments shares gifted points rating score amount price days activity visits tickets seats revenue`)

	wordStart = regexp.MustCompile(`(\p{Ll})(\p{Lu})`)
	nonLetter = regexp.MustCompile(`\PL+`)
)

func anyWord(words string) *regexp.Regexp {
	return regexp.MustCompile(`\b(` + strings.Join(strings.Fields(words), "|") + `)\b`)
}

// wordsOf returns "accepts sms marketing" for acceptsSms_marketing.
func wordsOf(name string) string {
	return strings.ToLower(nonLetter.ReplaceAllString(wordStart.ReplaceAllString(name, "$1 $2"), " "))
}

// valuesError is an [ErrInvalid] that shows cells. They may be personal, so only its text is logged.
type valuesError struct{ text, values string }

func (e valuesError) Error() string { return fmt.Sprintf("%v: %s%s", ErrInvalid, e.text, e.values) }
func (e valuesError) Unwrap() error { return ErrInvalid }

// refuseDoubts names every column that may say who wants the email, and is not understood.
func (a *audience) refuseDoubts(header columns, all []*column) error {
	var doubts strings.Builder
	for i, c := range all {
		var why string
		if g := a.gateAt(i); g != nil {
			why = g.doubt(c)
		} else if header.isUnused(i) {
			why = a.doubtOfUnused(c)
		}
		if why != "" {
			fmt.Fprintf(&doubts, "\n  column %.100q %s. Its values: %s", c.name, why, c.samples(append([]string{c.refusal}, c.unclear...)...))
		}
	}
	if doubts.Len() == 0 {
		return nil
	}
	return valuesError{
		text: "the list does not show who wants the email, so nothing was stored",
		values: doubts.String() + "\nDecide each column with one of these flags, which may be repeated:" +
			"\n  --send-if 'COLUMN=VALUE'  only rows with this value get the email; name every such value, and 'COLUMN=' for an empty cell" +
			"\n  --ignore-column 'COLUMN'  the column does not say who wants the email" +
			"\nOver HTTP, they are send_if and ignore_column",
	}
}

// doubt returns why the cells of a gate are not understood, or "".
func (g gate) doubt(c *column) string {
	isPlace := func(value string) bool { return len(value) == 2 && stateCode.MatchString(value) } // NO, ON
	switch {
	case g.values != nil:
		return ""
	case g.strict && len(c.unclear) > 0:
		return "has " + quote(c.unclear[0]) + ", which is not understood"
	case g.strict:
		return ""
	case c.refusal != "":
		return "has a refusal that is not understood"
	case c.all(isFlag) && !every(c.values, isPlace) && (len(c.unclear) > 0 || c.empty > 0):
		return "has yes and no"
	case g.kind == plainStatusColumn && c.all(isNumber) && len(c.unclear) > 0:
		return "has codes, which are not understood"
	}
	return ""
}

// doubtOfUnused returns why a column that nothing uses may say who wants the email, or "".
func (a *audience) doubtOfUnused(c *column) string {
	words := wordsOf(c.name)
	isOtherChannel := otherChannelWord.MatchString(words) && !emailWord.MatchString(words)
	switch {
	case matches(harmlessColumn)(c.name), isOtherChannel, matches(leavingDetail)(c.name) && a.hasGate(optOutTimeColumn):
		return ""
	case c.refusal != "":
		return "has a refusal"
	case matches(deactivatedColumn)(c.name) && c.any(isMark):
		return "may mark those who have left"
	case c.isCount():
		return ""
	case matches(consentHint, receivingHint)(c.name) && !a.isDetail(c):
		return "may be about consent or about receiving email"
	case c.isYesAndNo() && !matches(codeColumn)(c.name):
		return "has yes and no"
	}
	return ""
}

func (a *audience) hasGate(kinds ...columnKind) bool {
	return slices.ContainsFunc(a.gates, func(g gate) bool { return g.strict && slices.Contains(kinds, g.kind) })
}

// isDetail reports that a column, whose name is about consent, leaves the decision to others.
func (a *audience) isDetail(c *column) bool {
	if matches(refusalHint)(c.name) {
		return false
	}
	isDecided := a.hasGate(optInColumn, subscriptionColumn, plainStatusColumn, plainStateColumn)
	return matches(subscriberDetail)(c.name) || (matches(signUpDetail)(c.name) && isDecided)
}

// isCount goes by the name too, because a count may have nothing but 0 and 1. A count of complaints is a refusal.
func (c *column) isCount() bool {
	switch {
	case !c.all(isNumber):
		return false
	case matches(refusalHint)(c.name):
		return c.all(saysNo)
	case matches(agreementHint)(c.name):
		return false
	}
	return countWord.MatchString(wordsOf(c.name)) || matches(noStatus)(c.name)
}

// maxAnswers are the distinct values of a column that has yes and no beside others, such as "ask later".
const maxAnswers = 5

func (c *column) isYesAndNo() bool {
	if c.all(isNumber) { // 0 in every row, or 1, may be anything
		hasOthers := c.any(saysNo) || c.empty > 0
		return c.all(isFlag) && c.any(saysYes) && hasOthers
	}
	hasOnlyFlags := c.any(isFlag) && c.all(isFlagOrDash)
	hasAnswers := c.any(isAnswerText) && len(c.values) <= maxAnswers
	return hasOnlyFlags || hasAnswers
}
