package facts

import (
	"regexp"
	"slices"
	"strings"

	"mailproof/apptest/content"
	"mailproof/apptest/record"
)

// RemindsOfOrder reports whether a reminder to a customer who has cancelled is about the cancelled order: it is what
// customers get who have not cancelled, it has a number or a code of that order, and expect does not list it.
func RemindsOfOrder(m *Model, rec *Record, a Attempt) bool {
	customer := RecipientOf(a)
	own := rec.Contents[a.ID]
	listed := rec.lists(func(l record.Line) bool { return l.Recipient == customer && Shape(l.Name) == Shape(a.Subject) })
	if listed || own.Parts == nil {
		return false
	}
	var equal bool
	var ofOrder []*content.Email // the customer's emails that are no reminders
	var ofAnother *content.Email // the same reminder to somebody else
	for _, run := range append([]*Record{rec}, m.FaultFreeRuns...) {
		for _, b := range Filter(run.Rows, stored) {
			theirs := run.Contents[b.ID]
			_, cancelled := run.CancelOf(RecipientOf(b))
			isReminder := run.ClockAhead(b.From) > m.Delay
			switch {
			case theirs.Parts == nil:
			case !isReminder && RecipientOf(b) == customer:
				ofOrder = append(ofOrder, theirs.Parts)
			case isReminder && !cancelled && oneReminder(m.Reminders, a.Subject, b.Subject):
				equal = equal || theirs.Shape == own.Shape
				if ofAnother == nil && RecipientOf(b) != customer {
					ofAnother = theirs.Parts
				}
			}
		}
	}
	return equal && ofAnother != nil && namesOrder(own.Parts, ofAnother, ofOrder)
}

// namesOrder reports whether a reminder has a word with a digit that the emails of its order have too, and that the
// reminder of another customer lacks in that place. A date, an address and the customer's name do not count.
func namesOrder(reminder, ofAnother *content.Email, ofOrder []*content.Email) bool {
	names := namesIn(reminder)
	var inOrder []string
	for _, e := range ofOrder {
		names = append(names, namesIn(e)...)
		inOrder = append(inOrder, e.Words()...)
	}
	words, theirs := reminder.Words(), ofAnother.Words()
	for i, word := range words {
		endsName := i > 0 && slices.Contains(names, words[i-1]+" "+word)
		isName := endsName || slices.Contains(names, word) && !isNumber(word)
		isValue := content.HasDigit(word) && !content.IsTime(word) && !strings.Contains(word, "@")
		isOwn := !hasPair(theirs, words[max(0, i-1):i+1]) && !hasPair(theirs, words[i:min(len(words), i+2)])
		ofThatOrder := isOwn && slices.Contains(inOrder, word)
		if isValue && !isName && ofThatOrder {
			return true
		}
	}
	return false
}

// greeting matches the word before a name.
var greeting = regexp.MustCompile(`(?i)^(?:hi|hello|hey|dear|hallo|liebe|lieber|hola|bonjour|cher|chère|ciao|olá)$`)

// oneReminder compares the subjects of two reminders.
func oneReminder(reminders []Kind, a, b string) bool {
	return Shape(a) == Shape(b) || shareKind(reminders, Shape(a), Shape(b))
}

// maxNameWords is how many words after a greeting may be a name.
const maxNameWords = 3

// namesIn returns the words that may be the recipient's name, and each pair of them: "Buyer", "7" and "Buyer 7".
func namesIn(e *content.Email) (names []string) {
	phrases := [][]string{strings.Fields(e.Headers["To"])}
	words := e.Words()
	for i, word := range words {
		if greeting.MatchString(word) {
			phrases = append(phrases, words[i+1:min(len(words), i+1+maxNameWords)])
		}
	}
	for _, phrase := range phrases {
		for i, word := range phrase {
			names = append(names, word)
			if i > 0 {
				names = append(names, phrase[i-1]+" "+word)
			}
			if content.HasDigit(word) { // a name of test data ends with its number
				break
			}
		}
	}
	return names
}

func isNumber(word string) bool { return strings.Trim(word, "0123456789") == "" }

// hasPair reports whether some words follow each other in a text.
func hasPair(text, pair []string) bool {
	return strings.Contains(" "+strings.Join(text, " ")+" ", " "+strings.Join(pair, " ")+" ")
}
