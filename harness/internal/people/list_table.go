package people

import (
	"slices"
	"strconv"
	"strings"
)

// column is one of a table. cell writes what a reader has there, and copies into meant what that says.
type column struct {
	name string
	cell func(r reader, meant *reader) string
}

func fieldColumn(name string, field func(*reader) *string) column {
	return column{name, func(r reader, meant *reader) string {
		*field(meant) = *field(&r)
		return *field(meant)
	}}
}

func fixedColumn(name, cell string) column {
	return column{name, func(reader, *reader) string { return cell }}
}

// statusColumn says who has left, as newsletter services and shops export it.
type statusColumn struct {
	name             string
	subscribed, left []string
	unclear          string // a value that says neither
	waiting          string // one that a campaign skips, although it is no refusal
}

func statusColumns() []statusColumn {
	return []statusColumn{
		{"Status", []string{"subscribed", "Active", "confirmed"}, []string{"unsubscribed", "cleaned", "Abgemeldet", "hard bounce", "5.1.1"}, "inactive", "inactive"},
		{"Accepts Email Marketing", []string{"yes", "TRUE", "subscribed"}, []string{"no", "0"}, "maybe", "pending"},
		{"Unsubscribed", []string{"no", "false", ""}, []string{"yes", "1", "x"}, "later", ""},
		{"UNSUB_TIME", []string{"", "NULL"}, []string{"2026-03-01 10:00:00"}, "", ""},
	}
}

// sheet is a table that is being written.
type sheet struct {
	*writer
	separator, quoting string
	columns            []column
	statuses           []statusColumn // their columns are the last
}

// addressColumn is the name of the first column.
func (w *writer) addressColumn() string {
	if sometimes(w.r, 6) {
		w.query.Set("address_column", "Login")
		return "Login"
	}
	return pick(w.r, "email", "to", "Email Address", "E-Mail-Adresse", "EMAIL", "Customer email", "Empfänger")
}

func (w *writer) nameColumns() []column {
	first := fieldColumn(pick(w.r, "First Name", "first_name", "Vorname", "Prénom"), func(r *reader) *string { return &r.first })
	last := func(name string) column { return fieldColumn(name, func(r *reader) *string { return &r.last }) }
	whole := func(name string) column {
		return column{name, func(r reader, meant *reader) string {
			meant.first, meant.last = r.first, r.last
			return r.name()
		}}
	}
	return pick(w.r,
		nil, []column{whole("name")}, []column{whole("Full Name")}, []column{first}, []column{first, last("Last Name")}, []column{first, last("Name")},
		[]column{first, whole("Name")}, []column{fixedColumn("Customer Name", "Somebody Else"), whole("Name")},
	)
}

// contentColumns gives each field a column, or a value for all. A column with a less certain name yields to that value.
func (w *writer) contentColumns() (all []column) {
	for _, f := range []struct {
		name, alias string
		field       func(*reader) *string
	}{
		{"headline", "Subject", func(r *reader) *string { return &r.headline }},
		{"text", "Body", func(r *reader) *string { return &r.text }},
		{"locale", "", func(r *reader) *string { return &r.locale }},
		{"link", "", func(r *reader) *string { return &r.link }},
	} {
		own := fieldColumn(f.name, f.field)
		switch n := w.r.IntN(5); {
		case n == 0 && f.alias != "":
			w.common(f.name)
			w.warns("not in the emails")
			all = append(all, fixedColumn(f.alias, "of another program"))
		case n <= 1:
			w.common(f.name)
		case n == 2:
			w.common(f.name)
			all = append(all, own)
		case n == 3:
			own.name = map[string]string{"locale": "Language", "link": "LINK"}[f.name] + f.alias
			fallthrough
		default:
			all = append(all, own)
		}
	}
	return all
}

func (w *writer) newSheet() *sheet {
	s := &sheet{writer: w, separator: pick(w.r, ",", ",", ";", "\t", "|"), quoting: pick(w.r, "needed", "needed", "all", "padded")}
	if s.separator == "\t" && s.quoting == "padded" {
		s.quoting = "all"
	}
	s.columns = []column{{w.addressColumn(), func(r reader, meant *reader) string {
		meant.address = r.address
		return w.copied(r.address)
	}}}
	return s
}

func (w *writer) table() list {
	s := w.newSheet()
	if sometimes(w.r, 5) {
		w.query.Set("template", couponTemplate)
		w.common("fields")
		s.columns = append(s.columns, column{"First Name", func(r reader, meant *reader) string {
			meant.first, meant.greeted = r.first, r.first
			return r.first
		}}, column{"CODE", func(r reader, meant *reader) string {
			meant.code = pick(w.r, r.code, "")
			return meant.code
		}})
	} else {
		s.columns = slices.Concat(s.columns, w.nameColumns(), w.contentColumns())
	}
	if len(s.columns) == 1 || sometimes(w.r, 2) {
		s.columns = append(s.columns, pick(w.r, fixedColumn("Address", "Main Street 5, rear"), fixedColumn("Orders", "#N/A")))
		w.warns("not in the emails")
	}
	if w.query.Has("address_column") { // it counts for more than the usual name
		s.columns = append(s.columns, fixedColumn("email", "not-named@readers.test"))
	}
	w.r.Shuffle(len(s.columns), func(i, j int) { s.columns[i], s.columns[j] = s.columns[j], s.columns[i] })
	for _, i := range w.r.Perm(len(statusColumns()))[:pick(w.r, 0, 1, 2, 2, 3)] {
		s.statuses = append(s.statuses, statusColumns()[i])
	}
	header := s.header()
	w.rows(func(r reader, wrong bool) {
		s.row(r, wrong)
		if len(s.statuses) > 1 && sometimes(w.r, 2) {
			s.rowWithoutConsent(w.reader())
		}
		if sometimes(w.r, 6) {
			w.write(pick(w.r, "", strings.Repeat(s.separator, len(s.columns)-1), header))
		}
	})
	return w.end("\n", "\r\n", "\r")
}

// header writes what stands above the rows, and returns its last line.
func (s *sheet) header() string {
	switch s.r.IntN(6) {
	case 0:
		s.write("sep=" + s.separator)
	case 1:
		s.write("Export of 1 March" + s.separator + s.separator + "\n")
		s.warns("skipped as a title")
	}
	var names []string
	for _, c := range s.columns {
		names = append(names, c.name)
	}
	for _, status := range s.statuses {
		names = append(names, status.name)
	}
	line := s.join(names)
	s.write(line)
	return line
}

// cells returns the valid row of a reader who has consented, and what it means.
func (s *sheet) cells(r reader) (cells []string, meant reader) {
	for _, c := range s.columns {
		cells = append(cells, c.cell(r, &meant))
	}
	for _, status := range s.statuses {
		cells = append(cells, pick(s.r, status.subscribed...))
	}
	return cells, meant
}

func (s *sheet) row(r reader, wrong bool) {
	cells, meant := s.cells(r)
	at := slices.IndexFunc(cells, func(cell string) bool { return strings.Contains(cell, r.address) })
	switch n := s.r.IntN(4); {
	case !wrong:
		s.takes(meant)
	case n <= 1 && len(s.statuses) > 0:
		s.rowWithoutConsent(r)
		return
	case n == 2:
		cells = append(cells, "one too many")
		s.refuses()
	default:
		cells[at] = pick(s.r, s.misspelt(r.address), s.misspelt(r.address), "#N/A", "")
		s.refuses()
	}
	s.write(s.join(cells))
}

// rowWithoutConsent writes a row in which one status column disagrees with the others.
func (s *sheet) rowWithoutConsent(r reader) {
	cells, _ := s.cells(r)
	i := s.r.IntN(len(s.statuses))
	status := s.statuses[i]
	cell := &cells[len(s.columns)+i]
	*cell = pick(s.r, status.left...)
	if status.waiting != "" && sometimes(s.r, 2) {
		*cell = status.waiting
		s.warns(strconv.Quote(status.waiting))
	}
	s.skips()
	s.write(s.join(cells))
}

func (s *sheet) join(cells []string) string {
	written := make([]string, len(cells))
	for i, cell := range cells {
		if written[i] = cell; s.quoting != "needed" || strings.ContainsAny(cell, s.separator+"\"\n") {
			written[i] = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
		}
	}
	if s.quoting == "padded" {
		return strings.Join(written, s.separator+" ")
	}
	return strings.Join(written, s.separator)
}
