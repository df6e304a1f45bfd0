package wire

import (
	"slices"
	"strings"
)

// token is a word, a quoted name or a sign. A string is the sign ', without its value.
type token struct {
	text         string // a word is in upper case
	name, quoted bool
}

func (t token) identifier() string {
	text := strings.Clone(t.text[:min(len(t.text), maxName)])
	if t.quoted {
		return text
	}
	return strings.ToLower(text)
}

type tokens []token

// word returns the keyword or sign at i, or "".
func (t tokens) word(i int) string {
	if i < 0 || i >= len(t) || t[i].quoted {
		return ""
	}
	return t[i].text
}

func (t tokens) index(word string) int {
	return slices.IndexFunc(t, func(k token) bool { return !k.quoted && k.text == word })
}

func (t tokens) has(word string) bool { return t.index(word) >= 0 }

// lexer splits SQL. It knows the comments and quotes of both servers with their default settings.
type lexer struct {
	text  string // what is left
	mysql bool
}

// statement returns the tokens up to the next semicolon.
func (l *lexer) statement() tokens {
	var all tokens
	for l.text != "" {
		t := l.next()
		switch {
		case t == token{text: ";"}:
			return all
		case t != token{} && len(all) < maxWaiting:
			all = append(all, t)
		}
	}
	return all
}

// next returns an empty token for space and for a comment.
func (l *lexer) next() token {
	switch c := l.text[0]; {
	case c <= ' ':
		l.text = l.text[1:]
	case l.atLineComment():
		_, l.text, _ = strings.Cut(l.text, "\n")
	case strings.HasPrefix(l.text, "/*"):
		l.comment()
	case c == '\'' || c == '"' && l.mysql:
		l.quoted(l.mysql)
		return token{text: "'"}
	case c == '"' || c == '`' && l.mysql:
		return token{text: l.quoted(false), name: true, quoted: true}
	case c == '$' && !l.mysql && l.dollarQuoted():
		return token{text: "'"}
	case inWord(c):
		return l.word()
	default:
		sign := l.text[:1]
		l.text = l.text[1:]
		return token{text: sign}
	}
	return token{}
}

func (l *lexer) atLineComment() bool {
	if !l.mysql {
		return strings.HasPrefix(l.text, "--")
	}
	return l.text[0] == '#' || strings.HasPrefix(l.text, "--") && (len(l.text) == 2 || l.text[2] <= ' ')
}

func inWord(c byte) bool {
	return c == '_' || c == '$' || c >= 0x80 || '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'
}

func (l *lexer) word() token {
	n := 1
	for n < len(l.text) && inWord(l.text[n]) {
		n++
	}
	word := strings.ToUpper(l.text[:n])
	l.text = l.text[n:]
	if word == "E" && strings.HasPrefix(l.text, "'") {
		l.quoted(true)
		return token{text: "'"}
	}
	return token{text: word, name: word[0] > '9'}
}

// comment skips a comment, which in Postgres may hold others.
func (l *lexer) comment() {
	l.text = l.text[2:]
	for depth := 1; depth > 0 && l.text != ""; {
		switch {
		case strings.HasPrefix(l.text, "*/"):
			depth, l.text = depth-1, l.text[2:]
		case strings.HasPrefix(l.text, "/*") && !l.mysql:
			depth, l.text = depth+1, l.text[2:]
		default:
			l.text = l.text[1:]
		}
	}
}

// quoted returns what stands between the next character and its closing twin.
func (l *lexer) quoted(backslash bool) string {
	text, quote := l.text, l.text[0]
	for i := 1; i < len(text); i++ {
		switch {
		case text[i] == '\\' && backslash, text[i] == quote && i+1 < len(text) && text[i+1] == quote:
			i++
		case text[i] == quote:
			l.text = text[i+1:]
			return text[1:i]
		}
	}
	l.text = ""
	return text[1:]
}

// dollarQuoted skips $tag$…$tag$, and reports whether there was one.
func (l *lexer) dollarQuoted() bool {
	n := 1
	for n < len(l.text) && l.text[n] != '$' && inWord(l.text[n]) {
		n++
	}
	if n == len(l.text) || l.text[n] != '$' || '0' <= l.text[1] && l.text[1] <= '9' {
		return false
	}
	_, l.text, _ = strings.Cut(l.text[n+1:], l.text[:n+1])
	return true
}
