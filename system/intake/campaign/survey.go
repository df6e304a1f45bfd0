package campaign

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// trait is a set of facts about a cell that is not empty.
type trait uint32

const (
	saysSubscribed trait = 1 << iota // such as "active"
	saysLeft                         // such as "unsubscribed"
	saysRefusal                      // saysLeft, "withdrawn", or a text such as "Opted out by phone"
	saysStatus                       // has a phrase of a subscription's status, as "Still subscribed" does
	saysState                        // a word of some other status, such as "pending" or "churned"
	saysStay                         // a reason that is none for a suppression, such as "member"
	saysReason                       // for a suppression
	saysYes
	saysNo
	isFlag // a yes, a no, or a mark that may be either
	isFlagOrDash
	isAnswerText // such as "no" or "Yes, please", but not 1 or X
	isNumber     // such as 7 or 0.00
	isCode       // such as TX
	isLongNumber // has part of a date, an id or a phone number
	isMark       // would say "has left" in a column such as left_at
)

var (
	stateValue = oneOf(`subscriber inactive inaktiv enabled disabled pending unconfirmed cancell?ed granted churned lapsed former on off`)
	stayValue  = oneOf(`subscriber member`)
	flagValue  = oneOf(`j in out subscribed optedin i?agreed? accepted declined
		nee nej sim nao tak nie ano ne kylla ei evet hayır co khong да нет はい いいえ 是 否`)
	// refusalPhrases and statusPhrases are parts of a key.
	refusalPhrases = []string{"unsubscribe", "optout", "optedout", "donotmail", "donotemail", "donotcontact", "abgemeldet"}
	statusPhrases  = []string{"subscribed", "optout", "optedout", "optedin", "donotmail", "donotemail", "donotcontact", "abgemeldet", "angemeldet"}

	// These match the cell, not its key.
	tick       = regexp.MustCompile(`^[✓✔☑✅✗✘❌☐☒]\x{fe0f}?$`)
	answerText = regexp.MustCompile(`(?i)^(yes|no|true|false|ja|nein|oui|non)($|[ ,.!])`)
	number     = regexp.MustCompile(`^'?[-+]?\d[\d.,]*([eE][-+]?\d+)?$`)
	stateCode  = regexp.MustCompile(`^[A-Z]{2,3}$`)
)

func traitsOf(cell string) trait {
	k := key(cell)
	var all trait
	add := func(t trait, has bool) {
		if has {
			all |= t
		}
	}
	isPart := func(phrase string) bool { return strings.Contains(k, phrase) }
	add(saysRefusal, slices.ContainsFunc(refusalPhrases, isPart) && !strings.Contains(cell, "://")) // not a link to unsubscribe
	add(saysStatus, slices.ContainsFunc(statusPhrases, isPart))
	add(isNumber, number.MatchString(cell))
	add(isLongNumber, countDigits(k) >= 3)
	if countDigits(k) > maxDigitsOfAnswer { // spares the ids and times of a long list the patterns below
		add(isMark, !noTimeValue.MatchString(k))
		return all
	}
	isYes, isAnswer := parseAnswer(cell)
	add(saysYes, isAnswer && isYes)
	add(saysNo, isAnswer && !isYes)
	add(isFlag, isAnswer || flagValue.MatchString(k) || tick.MatchString(cell))
	add(isFlagOrDash, all&isFlag != 0 || strings.Trim(cell, "-–—") == "")
	add(isAnswerText, answerText.MatchString(cell))
	add(saysSubscribed, subscribedValue.MatchString(k))
	add(saysLeft|saysRefusal, leftValue.MatchString(k))
	add(saysRefusal, refusedValue.MatchString(k) || neverAgreedValue.MatchString(k))
	add(saysStay, stayValue.MatchString(k))
	add(saysReason, reasonIn(cell) != "")
	add(isCode, stateCode.MatchString(cell))
	add(isMark, all&(saysYes|saysLeft) != 0 || strings.ContainsAny(k, "123456789"))
	add(saysState, stateValue.MatchString(k) || refusedValue.MatchString(k) || neverAgreedValue.MatchString(k))
	return all
}

// maxDigitsOfAnswer are those of 1.00E+00.
const maxDigitsOfAnswer = 5

func countDigits(k string) (n int) {
	for _, c := range []byte(k) {
		if '0' <= c && c <= '9' {
			n++
		}
	}
	return n
}

const (
	// maxValues and maxValueBytes bound the memory of a column.
	maxValues     = 32
	maxValueBytes = 100
	// maxSamples are shown in a refusal.
	maxSamples = 8
)

// column sums up the cells of all rows, in bounded memory.
type column struct {
	name string
	kind columnKind
	// filled counts the cells that are not empty, and empty the others.
	filled, empty int
	// some has the traits of any filled cell, and lacking those that any of them lacks.
	some, lacking trait
	// values are the first distinct cells.
	values []string
	// refusal is the first cell with [saysRefusal].
	refusal string

	// These are only for a column whose kind is known.
	hasSubscription bool     // see [columnKind.showsSubscription]
	unclear         []string // the first distinct cells that are not understood
}

func (c *column) add(cell string) {
	cell = trim(cell)
	if isMissing(cell) {
		return
	}
	c.filled++
	if slices.Contains(c.values, cell) {
		return
	}
	short := cell[:min(len(cell), maxValueBytes)]
	c.values = appendDistinct(c.values, short)
	traits := traitsOf(cell)
	c.some |= traits
	c.lacking |= ^traits
	isUnclear := c.kind != unrelatedColumn && c.kind.read(cell) == unclear
	isUnknown := c.kind == unrelatedColumn || isUnclear
	if isUnknown && traits&saysRefusal != 0 && c.refusal == "" {
		c.refusal = strings.Clone(short)
	}
	if isUnclear {
		c.unclear = appendDistinct(c.unclear, short)
	}
	if c.kind != unrelatedColumn && c.kind.showsSubscription(cell) {
		c.hasSubscription = true
	}
}

func appendDistinct(values []string, cell string) []string {
	if len(values) == maxValues || slices.Contains(values, cell) {
		return values
	}
	return append(values, strings.Clone(cell)) // the cell would keep its whole row in memory
}

// any reports that a filled cell has one of the traits.
func (c *column) any(t trait) bool { return c.some&t != 0 }

// all reports that there are filled cells, and that each has the trait.
func (c *column) all(t trait) bool { return c.filled > 0 && c.lacking&t == 0 }

// samples shows some of the values, those of first before the others.
func (c *column) samples(first ...string) string {
	var shown []string
	for _, value := range slices.Concat(first, c.values) {
		quoted := quote(value)
		if value != "" && !slices.Contains(shown, quoted) {
			shown = append(shown, quoted)
		}
	}
	if len(shown) > maxSamples {
		shown = append(shown[:maxSamples], "…")
	}
	if c.empty > 0 {
		shown = append(shown, "empty cells")
	}
	return strings.Join(shown, ", ")
}

// quote shows a cell, unless it has an address.
func quote(cell string) string {
	if strings.Contains(cell, "@") {
		return "an address"
	}
	return fmt.Sprintf("%.60q", cell)
}

// survey reads a list to its end or to a [lastLine], and returns its columns. It calls each for every row that has
// cells, and passes over invalid lines, which a later reading reports. It sums up only the columns that are wanted.
func survey(read format, isWanted func(column int) bool, each func(Line)) ([]*column, error) {
	var columns []*column
	rows := 0
	for {
		one, err := read()
		_, isInvalid := errors.AsType[*LineError](err)
		_, isLast := errors.AsType[lastLine](err)
		if isInvalid && !isLast {
			continue
		}
		if err != nil {
			for _, c := range columns {
				c.empty = rows - c.filled
			}
			return columns, nilAtEOF(err)
		}
		if one.cells == nil {
			continue
		}
		rows++
		for _, name := range one.names[len(columns):] {
			columns = append(columns, &column{name: name, kind: kindOf(name)})
		}
		for i, c := range columns {
			if isWanted(i) {
				c.add(cellAt(one.cells, i))
			}
		}
		each(one)
	}
}

func nilAtEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// cellAt returns "" of a short row.
func cellAt(cells []string, i int) string {
	if i >= len(cells) {
		return ""
	}
	return cells[i]
}
