package campaign

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// field is what a column is used for.
type field int

const (
	unused field = iota
	fieldTo
	fieldName
	fieldFirst
	fieldLast
	fieldLocale
	fieldHeadline
	fieldText
	fieldLink
	fields
)

// columns is the header of a table. A list of plain addresses has none, or one name.
type columns struct {
	header      string
	names, keys []string
	fields      []field
	own         []string // the template's own field that each column fills, or ""
	ignored     []bool   // see [Request.IgnoreColumns]
}

// isUnused reports that no email shows column i, although it is not ignored.
func (c columns) isUnused(i int) bool {
	return c.fields[i] == unused && c.own[i] == "" && !c.ignored[i]
}

func (r Request) ignores(column string) bool {
	return slices.ContainsFunc(r.IgnoreColumns, func(ignored string) bool { return key(ignored) == key(column) })
}

// key is a column's name without case, accents, blanks and punctuation.
func key(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, norm.NFKD.String(name))
}

var (
	addressName = regexp.MustCompile(`^(to|e?mails?|e?mailadd?ress?e?s?|adresse?(de)?e?mail|courriel|correo(electronico)?|epost|электроннаяпочта)$`)
	// addressHint is part of a name that may be that of the address column.
	addressHint = regexp.MustCompile(`mail|add?res|recipient|subscriber|[ck]onta[ck]t|empfanger|destinat|courriel|correo|почта|メール|邮箱|邮件`)
)

// How sure it is that a column holds the addresses.
const (
	notAddress = iota
	hinted
	named
)

func addressRank(name, chosen string) int {
	switch k := key(name); {
	case chosen != "" && k == key(chosen), chosen == "" && addressName.MatchString(k):
		return named
	case chosen == "" && addressHint.MatchString(k):
		return hinted
	}
	return notAddress
}

// candidate is a row that may be the header.
type candidate struct {
	row, rank int
	sep       string
	names     []string
	to        []int // the columns of that rank
	width     int   // cells that are not empty
}

func (c candidate) better(than candidate) bool {
	return c.rank > than.rank || c.rank == than.rank && c.width > than.width
}

// findHeader sets the separator and the columns, and drops the header and the titles above it.
func (t *table) findHeader(r Request) error {
	var best candidate
	least := hinted
	for i, row := range t.head {
		if strings.Contains(row.text, "@") && t.hasAddress(row) {
			if best.rank == named || best.rank == hinted && best.width > 1 {
				break
			}
			least = named // below an address, "no email" is a cell and no header
			continue
		}
		for _, sep := range t.seps {
			if c := t.candidate(i, string(sep), r.AddressColumn); c.rank >= least && c.better(best) {
				best = c
			}
		}
	}
	switch {
	case best.rank == notAddress && r.AddressColumn != "":
		return fmt.Errorf("%w: the list has no column %q", ErrInvalid, r.AddressColumn)
	case best.rank == notAddress:
		return t.withoutHeader()
	case len(best.to) > 1:
		return fmt.Errorf("%w: the columns %q and %q both hold addresses: %s", ErrInvalid, best.names[best.to[0]], best.names[best.to[1]], chooseColumn)
	}
	for _, above := range t.head[:best.row] {
		if _, _, err := recipient(strings.FieldsFunc(above.text, t.isSeparator)[0]); err == nil {
			return fmt.Errorf("%w: line %d has an address above the header: move it below, or remove it", ErrInvalid, above.number)
		}
		t.notes.line(above.number, "skipped as a title above the header")
	}
	t.columns = columns{header: t.head[best.row].text, names: best.names}
	t.head = t.head[best.row+1:]
	if len(best.names) == 1 {
		return nil
	}
	t.seps = best.sep
	return t.useColumns(best.to[0], r)
}

const chooseColumn = "name the column of the addresses with --address-column (over HTTP: address_column)"

func (t *table) isSeparator(r rune) bool { return r == '"' || strings.ContainsRune(t.seps, r) }

func (t *table) hasAddress(r row) bool {
	return slices.ContainsFunc(strings.FieldsFunc(r.text, t.isSeparator), func(cell string) bool {
		_, _, err := recipient(cell)
		return err == nil
	})
}

// candidate reads row i as a header. A column counts only if there are addresses below it:
// "Address" may be a street, and "Email" a yes or no.
func (t *table) candidate(i int, sep, chosen string) candidate {
	c := candidate{row: i, sep: sep}
	c.names, _ = t.cells(t.head[i], sep) // then it is no header
	anyBelow := slices.ContainsFunc(t.head[i+1:], func(r row) bool { return strings.Contains(r.text, "@") })
	for col, name := range c.names {
		if c.names[col] = trim(name); c.names[col] != "" {
			c.width++
		}
		rank := addressRank(name, chosen)
		switch {
		case rank == notAddress, rank < c.rank, strings.Contains(name, "@"):
		case (anyBelow || rank == hinted) && chosen == "" && !t.addressesBelow(i, col, sep):
		case rank > c.rank:
			c.rank, c.to = rank, []int{col}
		default:
			c.to = append(c.to, col)
		}
	}
	return c
}

func (t *table) addressesBelow(i, col int, sep string) bool {
	return slices.ContainsFunc(t.head[i+1:], func(r row) bool {
		cells, _ := t.cells(r, sep) // such a row is refused in its turn
		return col < len(cells) && strings.Contains(cells[col], "@")
	})
}

var jsonMember = regexp.MustCompile(`"to" *:`)

// withoutHeader accepts a list of plain addresses, with titles above them.
func (t *table) withoutHeader() error {
	first := slices.IndexFunc(t.head, func(r row) bool { return strings.Contains(r.text, "@") })
	if first < 0 && len(t.head) > 0 {
		return fmt.Errorf("%w: no email address in the first %d rows: the list must be CSV, TSV, JSON, or one address per line", ErrInvalid, len(t.head))
	}
	if first > 0 && jsonMember.MatchString(t.head[first].text) {
		return fmt.Errorf("%w: line %d is no JSON, but JSON follows: remove what is above it", ErrInvalid, t.head[0].number)
	}
	if first > 0 && t.severalCells(t.head[first-1]) && t.severalCells(t.head[first]) {
		return fmt.Errorf("%w: no column is called email: rename it, or %s", ErrInvalid, chooseColumn)
	}
	for ; first > 0; first-- {
		t.notes.line(t.head[0].number, "skipped as a title: it has no address")
		t.head = t.head[1:]
	}
	return nil
}

func (t *table) severalCells(r row) bool {
	return len(strings.FieldsFunc(trim(r.text), t.isSeparator)) > 1
}

// fieldOf knows the usual names of the columns. exact is false for a name that another program
// may use for something else: such a column yields to an exact one, and to a common field.
func fieldOf(key string, r Request) (f field, exact bool) {
	unless := func(common string, f field) (field, bool) {
		if common != "" {
			return unused, false
		}
		return f, false
	}
	switch strings.TrimPrefix(key, "data") {
	case "name":
		return fieldName, true
	case "fullname", "displayname", "customername", "contactname", "recipientname", "nom", "nombre", "nome", "naam", "hoten", "hovaten":
		return fieldName, false
	case "firstname", "givenname", "fname", "vorname", "prenom", "voornaam":
		return fieldFirst, true
	case "lastname", "familyname", "surname", "lname", "nachname", "achternaam", "apellido", "apellidos":
		return fieldLast, true
	case "locale":
		return fieldLocale, true
	case "language", "lang", "sprache", "langue", "idioma":
		return fieldLocale, false
	case "headline":
		return fieldHeadline, true
	case "subject", "betreff":
		return unless(r.Common.Headline, fieldHeadline)
	case "text":
		return fieldText, true
	case "body", "message":
		return unless(r.Common.Text, fieldText)
	case "link":
		return fieldLink, true
	}
	return unused, false
}

func (t *table) useColumns(to int, r Request) error {
	c := &t.columns
	c.fields = make([]field, len(c.names))
	for _, name := range c.names {
		c.keys = append(c.keys, key(name))
		c.ignored = append(c.ignored, r.ignores(name))
	}
	c.fields[to] = fieldTo
	if r.onlyAddresses {
		c.own = make([]string, len(c.names))
		return nil
	}
	for _, wantExact := range []bool{true, false} {
		before := slices.Clone(c.fields)
		for i, k := range c.keys {
			f, exact := fieldOf(k, r)
			if i == to || c.ignored[i] || f == unused || exact != wantExact || slices.Contains(before, f) {
				continue
			}
			if other := slices.Index(c.fields, f); other >= 0 {
				return c.meanTheSame(other, i)
			}
			c.fields[i] = f
		}
	}
	if err := c.useOwnFields(r.templates.Fields(r.Template)); err != nil {
		return err
	}
	var unshown []string
	for i, name := range c.names {
		if c.isUnused(i) && name != "" {
			unshown = append(unshown, name)
		}
	}
	if len(unshown) > 0 {
		t.notes.add(fmt.Sprintf("these columns are not in the emails: %.60q", unshown[:min(len(unshown), 100)]))
	}
	return nil
}

// useOwnFields gives {{.first_name}} the column "First Name".
func (c *columns) useOwnFields(fields []string) error {
	c.own = make([]string, len(c.names))
	for _, name := range fields {
		i := slices.Index(c.keys, key(name))
		if i < 0 || c.ignored[i] || slices.Contains([]string{"Name", "Headline", "Paragraphs", "Link", "Unsubscribe"}, name) {
			continue
		}
		if other := slices.Index(c.keys[i+1:], key(name)); other >= 0 {
			return c.meanTheSame(i, i+1+other)
		}
		c.own[i] = name
	}
	return nil
}

func (c *columns) meanTheSame(a, b int) error {
	return fmt.Errorf("%w: the columns %q and %q mean the same: remove or rename one", ErrInvalid, c.names[a], c.names[b])
}
