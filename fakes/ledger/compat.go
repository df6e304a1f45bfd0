package ledger

// withEarlierNames fills the deprecated fields.
func (t Totals) withEarlierNames() Totals {
	t.Doubled, t.Struck = t.Duplicated, t.Injected
	return t
}

// addEarlierNames adds the deprecated names of filters to those of a query string.
func (f *Filter) addEarlierNames(bools map[string]**bool) {
	bools["doubled"], bools["struck"] = &f.Doubled, &f.Struck
}

// matchEarlierNames applies the deprecated fields.
func (f Filter) matchEarlierNames(a Attempt) bool {
	if f.Doubled == nil && f.Struck == nil {
		return true
	}
	return Filter{Duplicated: f.Doubled, Injected: f.Struck}.Match(a)
}
