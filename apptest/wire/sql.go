package wire

import (
	"hash/fnv"
	"io"
	"slices"
	"strconv"
	"strings"
)

// kind is what a statement does to a transaction.
type kind int

const (
	reads kind = iota
	begins
	commits
	rollsBack
	writes   // the reply counts the rows that it changed
	changes  // it always changes something
	mayWrite // a function, or a write within WITH: the reply does not count its rows
	prepares // PREPARE name AS
	executes // EXECUTE name
	autocommitOn
	saves   // SAVEPOINT name
	returns // ROLLBACK TO name
)

// statement is what the proxy knows of one statement of SQL.
type statement struct {
	kind      kind
	name      string
	chain     bool   // a new transaction follows at once
	hidden    bool   // it writes more than its reply counts
	prepared  string // the name in PREPARE and EXECUTE, or that of a savepoint
	body      *statement
	procedure bool // MySQL may answer it with several results

	shape      string   // see [Step.Shape]; "" if it has no name
	sql        string   // see [Step.SQL]
	defers     string   // its shape, if it stores a time in the future
	sources    []string // see [tokens.sources]
	bounded    bool     // it is a read with a lower bound
	offset     int      // where it begins in its text
	parameters int      // of a prepared one in MySQL
}

// parseSQL returns the statements of a text, without the empty ones.
func parseSQL(text string, dialect Protocol) []statement {
	var all []statement
	for l := (lexer{text: text, mysql: dialect == MySQL}); l.text != "" && len(all) <= maxWaiting; {
		offset := len(text) - len(l.text)
		if t := l.statement(); len(t) > 0 {
			st := t.classify()
			if st.offset = offset; st.name != "" {
				st.shape = t.shape()
			}
			st.sql = shownSQL(text[offset:len(text)-len(l.text)], dialect)
			st.sources = t.sources(st)
			if st.body != nil {
				st.body.sql, st.body.sources = st.sql, st.sources
			}
			if st.kind != reads && addsToNow.MatchString(text[offset:len(text)-len(l.text)]) {
				st.defers = st.shape
			}
			all = append(all, st)
		}
	}
	return all
}

// shape is a hash of the names and keywords.
func (t tokens) shape() string {
	sum := fnv.New64a()
	for _, token := range t {
		if token.name {
			_, _ = io.WriteString(sum, token.text+" ") // a hash does not fail
		}
	}
	return strconv.FormatUint(sum.Sum64(), 36)
}

func (t tokens) classify() statement {
	switch first := t.word(0); first {
	case "BEGIN", "START":
		if t.word(1) == "NOT" { // MariaDB's BEGIN NOT ATOMIC is a block of code
			return statement{kind: mayWrite, name: "BEGIN NOT ATOMIC"}
		}
		return statement{kind: begins}
	case "COMMIT", "END", "ROLLBACK", "ABORT":
		return t.ending()
	case "INSERT", "REPLACE", "UPDATE", "DELETE", "MERGE":
		return statement{kind: writes, name: t.writeName()}
	case "TRUNCATE":
		return statement{kind: changes, name: t.writeName()}
	case "NOTIFY":
		return statement{kind: changes, name: first}
	case "COPY":
		if t.word(1) != "(" && t.has("FROM") {
			return statement{kind: writes, name: t.writeName()}
		}
	case "LOAD":
		if into := t.index("INTO"); into > 0 {
			return statement{kind: writes, name: "LOAD " + t[into:].table()}
		}
	case "CALL":
		return statement{kind: mayWrite, name: "CALL " + t.table() + "()", procedure: true}
	case "DO":
		return statement{kind: mayWrite, name: first}
	case "PREPARE":
		return t.preparation()
	case "EXECUTE":
		return statement{kind: executes, prepared: t.table()}
	case "SAVEPOINT":
		return statement{kind: saves, prepared: t[len(t)-1].identifier()}
	case "XA":
		return statement{kind: map[string]kind{"START": begins, "BEGIN": begins, "COMMIT": commits, "ROLLBACK": rollsBack}[t.word(1)]}
	case "SET":
		if i := t.index("FOR"); i > 0 && t.word(1) == "STATEMENT" && t.word(i+1) != "SET" { // MariaDB's clients set a time limit so
			return t[i+1:].classify()
		}
		if i := t.index("AUTOCOMMIT"); i > 0 && slices.Contains([]string{"1", "ON", "TRUE"}, t.word(i+2)) {
			return statement{kind: autocommitOn}
		}
	case "WITH", "SELECT", "VALUES", "(":
		return t.query()
	}
	return statement{}
}

func (t tokens) ending() statement {
	chain := t.has("CHAIN") && !t.has("NO")
	switch {
	case t.has("TO"):
		return statement{kind: returns, prepared: t[len(t)-1].identifier()}
	case t.word(0) == "ROLLBACK" || t.word(0) == "ABORT":
		return statement{kind: rollsBack, chain: chain}
	case t.word(1) == "PREPARED":
		return statement{kind: changes, name: "COMMIT PREPARED"}
	}
	return statement{kind: commits, chain: chain}
}

func (t tokens) preparation() statement {
	as := t.index("AS")
	switch {
	case t.word(1) == "TRANSACTION": // nothing is visible before COMMIT PREPARED
		return statement{kind: rollsBack}
	case as < 0 || t.word(as+1) == "PREPARE":
		return statement{}
	}
	body := t[as+1:].classify()
	if body.name != "" {
		body.shape = t[as+1:].shape()
	}
	return statement{kind: prepares, prepared: t.table(), body: &body}
}

// query finds what writes in a statement that begins like a read.
func (t tokens) query() statement {
	var inner statement
	depth := 0
	for i := range t {
		switch t.word(i) {
		case "(":
			depth++
		case ")":
			depth--
		case "INSERT", "UPDATE", "DELETE", "MERGE":
			// This leaves out FOR UPDATE, DO UPDATE, and MySQL's function INSERT().
			if before := t.word(i - 1); before != "(" && before != ")" || t.word(i+1) == "(" {
				continue
			}
			if depth == 0 {
				return statement{kind: writes, name: t[i:].writeName(), hidden: inner.kind == mayWrite}
			}
			if inner.kind == reads {
				inner = statement{kind: mayWrite, name: t[i:].writeName()}
			}
		}
	}
	if inner.kind == reads {
		if function := t.ownFunction(); function != "" {
			return statement{kind: mayWrite, name: "SELECT " + function + "()"}
		}
		if table := t.source(); table != "" {
			inner.name = "SELECT " + table
			inner.bounded = t.hasLowerBound()
		}
	}
	return inner
}

// source returns the outermost table that a query reads, "" if there is none or it is the server's catalog.
func (t tokens) source() (table string) {
	depth, outermost := 0, len(t)
	for i := range t {
		switch t.word(i) {
		case "(":
			depth++
		case ")":
			depth--
		case "FROM":
			namesTable := i+1 < len(t) && t[i+1].name && t.word(i+2) != "(" && t.word(i-1) != "DISTINCT" && t.word(i-3) != "EXTRACT"
			if !namesTable || depth >= outermost {
				continue
			}
			outermost, table = depth, t[i:].table()
			if first := t[i+1].identifier(); first == "information_schema" || first == "dual" || strings.HasPrefix(first, "pg_") {
				table = ""
			}
		}
	}
	return table
}

func (t tokens) writeName() string {
	if from := t.index("FROM"); t.word(0) == "DELETE" && from > 0 { // in MySQL, an alias may come first
		return "DELETE " + t[from:].table()
	}
	return t.word(0) + " " + t.table()
}

var beforeTable = wordSet("INTO FROM ONLY TABLE IGNORE LOW_PRIORITY HIGH_PRIORITY DELAYED QUICK")

// table returns the name after the first word, without its schema.
func (t tokens) table() string {
	i := 1
	for beforeTable[t.word(i)] {
		i++
	}
	for t.word(i+1) == "." && t.word(i+2) != "*" {
		i += 2
	}
	if i >= len(t) {
		return ""
	}
	return t[i].identifier()
}

// ownFunction returns the first function that is called and not known to only read.
func (t tokens) ownFunction() string {
	for i, token := range t {
		if t.word(i+1) != "(" || !token.name {
			continue
		}
		switch t.word(i - 1) {
		case "AS", ":", ")", "WITH", "RECURSIVE": // a type, or an alias with its columns
			continue
		}
		name := token.identifier()
		if !onlyReads(strings.ToUpper(name)) && !t.namesColumns(i+1) {
			return name
		}
	}
	return ""
}

// namesColumns reports whether the parenthesis at i is that of "WITH a AS (…), b(x, y) AS (…)".
func (t tokens) namesColumns(i int) bool {
	for i++; i < len(t) && (t[i].name || t.word(i) == ","); {
		i++
	}
	return t.word(i) == ")" && t.word(i+1) == "AS" && t.word(i+2) == "("
}

func wordSet(words string) map[string]bool {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(words) {
		set[word] = true
	}
	return set
}
