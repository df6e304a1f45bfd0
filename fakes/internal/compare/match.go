package compare

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"mailproof/fakes/ledger"
)

// ListError is a line of the list that cannot be meant as it stands. To report it as lost would
// blame the application.
type ListError struct{ Name, Why string }

func (e *ListError) Error() string { return fmt.Sprintf("%.100q %s", e.Name, e.Why) }

// index finds the line of the list that a name from the ledger belongs to.
type index struct {
	names  []string
	exact  map[string]bool
	normal map[string][]string
}

func newIndex(expected []string) index {
	x := index{expected, make(map[string]bool, len(expected)), make(map[string][]string, len(expected))}
	for _, name := range expected {
		n := normal(name)
		x.exact[name], x.normal[n] = true, append(x.normal[n], name)
	}
	return x
}

// find returns the line that is equal to name, else the first that differs only in how it is written.
func (x index) find(name string) (line string, ok bool) {
	if x.exact[name] {
		return name, true
	}
	if lines := x.normal[normal(name)]; name != "" && len(lines) > 0 {
		return lines[0], true
	}
	return name, false
}

func (x index) has(name string) bool {
	_, ok := x.find(name)
	return ok
}

// detect says whether the lines are keys or recipients.
func (x index) detect(rows []ledger.Attempt) By {
	some := func(fits func(ledger.Attempt) bool) bool { return slices.ContainsFunc(rows, fits) }
	switch {
	case some(func(a ledger.Attempt) bool { return x.exact[x.name(a, Key)] }):
		return Key
	case some(func(a ledger.Attempt) bool { return x.exact[a.Recipient] }):
		return Recipient
	case some(func(a ledger.Attempt) bool { return x.has(x.name(a, Key)) }):
		return Key
	}
	return Recipient
}

// name is what the row's email is called; "" when the attempt ended before its email could be named.
func (x index) name(a ledger.Attempt, by By) string {
	switch {
	case by == Recipient:
		return a.Recipient
	case a.Key == "" && a.MessageID != "" && x.has(a.MessageID):
		return a.MessageID
	case a.Key == "" && a.DotAt == 0: // the email was not read
		return ""
	}
	return a.Identity()
}

// group returns the attempts of each email, oldest first, under its line of the list if it has one.
func (x index) group(rows []ledger.Attempt, by By) map[string][]ledger.Attempt {
	mails := map[string][]ledger.Attempt{}
	for _, a := range rows {
		if name := x.name(a, by); name != "" {
			mails[name] = append(mails[name], a)
		}
	}
	// Ann@x and ann@x are one mailbox. Keys that differ in a capital are two emails, so a key takes
	// another spelling only if it has no attempts of its own.
	for _, name := range slices.Sorted(maps.Keys(mails)) {
		if line, ok := x.find(name); ok && line != name && (by == Recipient || len(mails[line]) == 0) {
			mails[line] = append(mails[line], mails[name]...)
			delete(mails, name)
		}
	}
	for _, attempts := range mails {
		sort.SliceStable(attempts, func(i, j int) bool { return attempts[i].ID < attempts[j].ID })
	}
	return mails
}

// check returns a *[ListError] for the first line without attempts that is a mistake in the list.
func (x index) check(mails map[string][]ledger.Attempt, rows []ledger.Attempt, by By) error {
	addresses := by == Recipient && slices.ContainsFunc(x.names, func(name string) bool { return strings.Contains(name, "@") })
	var keys, reached map[string]bool
	for i, name := range x.names {
		if len(mails[name]) > 0 {
			continue
		}
		if keys == nil { // most lists never need them
			keys, reached = known(rows)
		}
		switch n := normal(name); {
		case i == 0 && isTitle(name):
			return &ListError{name, "looks like the title of a column: remove the line, or put # before it"}
		case by == Recipient && len(x.normal[n]) > 1 && addresses:
			return &ListError{name, "appears in the list twice, in different spellings; each should arrive once"}
		case !x.exact[firstColumn(name)] && firstColumn(name) != name && keys[firstColumn(name)]:
			return &ListError{name, "has more than a key: the list needs one key a line, and nothing else"}
		case addresses && !isRecipient(name):
			return &ListError{name, "is not one address: the list needs one recipient a line, and nothing else"}
		case by == Key && reached[n]:
			return &ListError{name, "is a recipient, but the list is read as keys: it must hold only one of the two kinds"}
		}
	}
	return nil
}

func firstColumn(line string) string {
	if i := strings.IndexAny(line, ",;\t"); i >= 0 {
		return line[:i]
	}
	return line
}

// known returns the keys of the rows, and the recipients of the stored emails that have no key.
func known(rows []ledger.Attempt) (keys, reached map[string]bool) {
	keys, reached = map[string]bool{}, map[string]bool{}
	for _, a := range rows {
		switch {
		case a.Key != "":
			keys[a.Key] = true
		case a.Stored:
			reached[normal(a.Recipient)] = true
		}
	}
	return keys, reached
}
