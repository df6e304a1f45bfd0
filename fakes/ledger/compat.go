package ledger

import "errors"

// withEarlierNames fills the deprecated fields.
func (t Totals) withEarlierNames() Totals {
	t.Doubled, t.Struck = t.Duplicated, t.Injected
	return t
}

// addEarlierNames adds the deprecated names of filters to those of a query string.
func (f *Filter) addEarlierNames(bools map[string]**bool) {
	bools["doubled"], bools["struck"] = &f.Doubled, &f.Struck
}

// checkEarlierNames refuses a deprecated filter that says the opposite of today's.
func (f Filter) checkEarlierNames() error {
	differ := func(a, b *bool) bool { return a != nil && b != nil && *a != *b }
	switch {
	case differ(f.Doubled, f.Duplicated):
		return errors.New("doubled and duplicated contradict each other: they are two names of one filter")
	case differ(f.Struck, f.Injected):
		return errors.New("struck and injected contradict each other: they are two names of one filter")
	}
	return nil
}

// matchEarlierNames applies the deprecated fields.
func (f Filter) matchEarlierNames(a Attempt) bool {
	if f.Doubled == nil && f.Struck == nil {
		return true
	}
	return Filter{Duplicated: f.Doubled, Injected: f.Struck}.Match(a)
}
