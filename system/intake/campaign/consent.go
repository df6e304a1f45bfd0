package campaign

import (
	"fmt"
	"hash/maphash"
	"regexp"
	"slices"
	"strings"

	"mailproof/system/contract/address"
)

// gate is a column that can leave a row out of a campaign.
type gate struct {
	index int
	name  string
	kind  columnKind
	// values get the email, and no other does. They are those of [Request.SendIf] in lower case, or nil.
	values []string
	// strict is set if a row needs a yes. Otherwise only a refusal leaves it out.
	strict bool
	// known has what the first distinct cells say, because a long list repeats a few.
	known map[string]consent
}

func (g gate) read(cell string) consent {
	says, ok := g.known[cell]
	if ok {
		return says
	}
	says = g.interpret(cell)
	if len(g.known) < maxValues && len(cell) <= maxValueBytes {
		g.known[strings.Clone(cell)] = says
	}
	return says
}

func (g gate) interpret(cell string) consent {
	if g.values == nil {
		return g.kind.read(cell)
	}
	switch {
	case slices.Contains(g.values, chosenValue(cell)):
		return subscribed
	case readWord(cell) == noConsent:
		return noConsent
	}
	return left
}

// chosenValue is a cell as [Request.SendIf] compares it.
func chosenValue(cell string) string {
	if isMissing(cell) {
		return ""
	}
	return lowerCell(cell)
}

// gatesOf returns the columns that are known by their name, or that the request names.
func gatesOf(c columns, r Request) ([]gate, error) {
	chosen := map[int][]string{}
	for _, condition := range r.SendIf {
		name, value, ok := strings.Cut(condition, "=")
		i := slices.Index(c.keys, key(name))
		switch {
		case !ok:
			return nil, fmt.Errorf("%w: %s is %.60q, must be COLUMN=VALUE", ErrInvalid, sendIfFlag, condition)
		case i < 0:
			return nil, fmt.Errorf("%w: %s names the column %.60q, which the list does not have", ErrInvalid, sendIfFlag, name)
		case c.ignored[i]:
			return nil, fmt.Errorf("%w: %s names the column %.60q, which is ignored", ErrInvalid, sendIfFlag, name)
		}
		chosen[i] = append(chosen[i], chosenValue(value))
	}
	var gates []gate
	for i, name := range c.names {
		g := gate{index: i, name: name, kind: kindOf(name), values: chosen[i], known: map[string]consent{}}
		g.strict = g.values != nil || (g.kind != plainStatusColumn && g.kind != plainStateColumn)
		isKnown := g.kind != unrelatedColumn && c.fields[i] != fieldTo && !c.ignored[i]
		if isKnown || g.values != nil {
			gates = append(gates, g)
		}
	}
	return gates, nil
}

const (
	sendIfFlag = "--send-if (over HTTP: send_if)"
	ignoreFlag = "--ignore-column (over HTTP: ignore_column)"
)

// audience decides which rows of a campaign's list get the email.
type audience struct {
	gates    []gate
	refusers addressSet // with an explicit no in any row
}

// audienceOf reads a table to its end. It refuses one that leaves a doubt about who wants the email.
func audienceOf(l *lines) (*audience, error) {
	a := &audience{refusers: addressSet{seed: maphash.MakeSeed()}}
	if l.columns.fields == nil && len(l.request.SendIf) > 0 {
		return nil, fmt.Errorf("%w: %s needs a table with that column beside the addresses", ErrInvalid, sendIfFlag)
	}
	if l.columns.fields == nil {
		return a, nil
	}
	var err error
	a.gates, err = gatesOf(l.columns, l.request)
	if err != nil {
		return nil, err
	}
	allows := make([]bool, len(a.gates)) // in any row
	isWanted := func(i int) bool { return l.columns.isUnused(i) || a.gateAt(i) != nil }
	all, err := survey(l.read, isWanted, func(one Line) {
		for i, g := range a.gates {
			says := g.read(cellAt(one.cells, g.index))
			allows[i] = allows[i] || says == subscribed
			if says == left {
				a.refusers.add(one.To)
			}
		}
	})
	if err != nil {
		return nil, err
	}
	if len(all) == 0 { // the next reading says why
		return a, nil
	}
	if err := a.refusers.seal(); err != nil {
		return nil, err
	}
	for i, g := range a.gates {
		a.gates[i].strict = g.strict || all[g.index].hasSubscription
		if g.values != nil && !allows[i] {
			return nil, valuesError{
				text:   fmt.Sprintf("no row has a value that %s names for the column %.60q", sendIfFlag, g.name),
				values: ". It has " + all[g.index].samples() + ". Repeat the flag for each value",
			}
		}
	}
	return a, a.refuseDoubts(l.columns, all)
}

// gateAt returns nil for a column that is none.
func (a *audience) gateAt(column int) *gate {
	i := slices.IndexFunc(a.gates, func(g gate) bool { return g.index == column })
	if i < 0 {
		return nil
	}
	return &a.gates[i]
}

// whySkipped returns "" for a row that gets the email.
func (a *audience) whySkipped(one Line) string {
	for _, g := range a.gates {
		s := status{column: g.name, cell: cellAt(one.cells, g.index)}
		s.says = g.read(s.cell)
		switch {
		case s.says != left && (s.says != noConsent || !g.strict):
		case g.values != nil:
			return fmt.Sprintf("column %.60q has none of the values that get the email", s.column)
		case s.says == left && countDigits(s.cell) > 3: // each time would be a warning of its own
			return fmt.Sprintf("column %.60q says that the recipient wants no marketing", s.column)
		case s.says == left:
			return fmt.Sprintf("column %s, so the recipient wants no marketing", s)
		case isMissing(s.cell):
			return fmt.Sprintf("column %.60q is empty, which is no consent", s.column)
		default:
			return fmt.Sprintf("column %s, which is no consent", s)
		}
	}
	if a.refusers.has(one.To) {
		return "another row says that this recipient wants no marketing"
	}
	return ""
}

// maxRefusers bounds the memory of an [addressSet].
const maxRefusers = 10_000_000

// addressSet takes eight bytes for each address. If two hashes collide, which happens in less than one of ten million
// lists with a million rows, a subscriber is left out.
type addressSet struct {
	seed   maphash.Seed
	hashes []uint64
}

// addressInCell also finds the addresses of an invalid cell, such as 'anna@x' or "anna@x; anna@y".
var addressInCell = regexp.MustCompile(`[^\s<>,;:"'(][^\s<>,;:"(]*@[^\s<>,;:"'()/]+`)

func (s *addressSet) add(cell string) {
	if len(s.hashes) > maxRefusers {
		return
	}
	if to, _, err := recipient(cell); err == nil {
		s.hashes = append(s.hashes, s.hash(to))
		return
	}
	for _, to := range addressInCell.FindAllString(cell, -1) {
		s.hashes = append(s.hashes, s.hash(to))
	}
}

func (s *addressSet) hash(to string) uint64 { return maphash.String(s.seed, address.Canonical(to)) }

// seal ends the adding.
func (s *addressSet) seal() error {
	if len(s.hashes) > maxRefusers {
		return fmt.Errorf("%w: the list has more than %d refusals: import them as suppressions, and remove their rows", ErrInvalid, maxRefusers)
	}
	slices.Sort(s.hashes)
	return nil
}

func (s *addressSet) has(cell string) bool {
	if len(s.hashes) == 0 {
		return false
	}
	to, _, err := recipient(cell)
	if err != nil {
		return false
	}
	_, found := slices.BinarySearch(s.hashes, s.hash(to))
	return found
}
