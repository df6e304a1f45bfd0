package smtp

import "strings"

// go-smtp accepts MAIL only in the form of RFC 5321, and has no setting for more. Postfix also reads the sender as an
// address of a header (RFC 822), and ignores AUTH. testdata/postfix-mail.txt has its replies.

// normalizeMail returns the sender of a MAIL command, and the command for go-smtp: without that sender, and with the
// parameters in a form that it can check. A command that cannot be read is returned as it is.
func normalizeMail(line []byte) (sender string, normal []byte) {
	_, arg := split(line)
	keyword, rest, _ := strings.Cut(strings.TrimSpace(string(arg)), ":")
	path, rest := cutArgument(rest)
	sender, ok := parseSender(path)
	if !ok || path == "" || !strings.EqualFold(keyword, "FROM") {
		return "", line
	}
	normal = append(make([]byte, 0, len(line)), "MAIL FROM:<>"...)
	for rest != "" {
		var parameter string
		parameter, rest = cutArgument(rest)
		name, value, hasValue := strings.Cut(parameter, "=")
		if hasValue && strings.EqualFold(name, "AUTH") {
			continue
		}
		if strings.EqualFold(name, "ENVID") { // go-smtp wants hex digits in upper case, and the fake never uses the id
			parameter = "ENVID=" + xtext.Replace(strings.ToUpper(value))
		}
		normal = append(append(normal, ' '), parameter...)
	}
	return sender, append(normal, "\r\n"...)
}

// xtext encodes what Postfix also accepts unencoded (RFC 3461 4).
var xtext = strings.NewReplacer("=", "+3D", " ", "+20")

// cutArgument cuts at the first white space outside quotes and angle brackets.
func cutArgument(text string) (argument, rest string) {
	text = strings.TrimLeft(text, " \t")
	depth, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '<':
			depth++
		case c == '>':
			depth = max(0, depth-1)
		case depth == 0 && (c == ' ' || c == '\t'):
			return text[:i], text[i:]
		}
	}
	return text, ""
}

// parseSender returns the address in a path, without its display name, comments, route and quotes. It needs no
// domain. For example, <Shop <"my shop"@x.test> (sales)> has the address my shop@x.test.
func parseSender(path string) (address string, ok bool) {
	if strings.HasPrefix(path, "<") && strings.HasSuffix(path, ">") {
		path = path[1 : len(path)-1]
	}
	kinds, texts, ok := addressTokens(path)
	if !ok {
		return "", false
	}
	start := len(kinds) - len(strings.TrimLeft(kinds, ",;"))
	end := max(start, len(strings.TrimRight(kinds, ",;>")))
	if name, _, found := strings.Cut(kinds[start:end], "<"); found {
		if strings.ContainsAny(name, ",;>") || !strings.Contains(kinds[end:], ">") {
			return "", false
		}
		start += len(name) + 1
	}
	if prefix, _, found := strings.Cut(kinds[start:end], ":"); found {
		if isRouteOrGroup := strings.Index(prefix, "@") <= 0; isRouteOrGroup {
			start += len(prefix) + 1
		}
	}
	several := strings.ContainsAny(kinds[start:end], "<>,;:") || strings.Contains(kinds[start:end], "ww")
	return strings.Join(texts[start:end], ""), !several
}

// addressTokens splits an address (RFC 822 3.3). kinds has a byte for each token: w for a word, or else the special
// character itself. ok is false if a quote, a comment or a domain literal does not end.
func addressTokens(text string) (kinds string, texts []string, ok bool) {
	const specials = "<>@,;:."
	var found []byte
	for text != "" {
		first := text[0]
		var token string
		kind := byte('w')
		closed := true
		switch {
		case first == ' ', first == '\t':
			text = text[1:]
			continue
		case first == '(':
			text, closed = skipComment(text)
		case strings.IndexByte(specials, first) >= 0:
			kind = first
			token = text[:1]
			text = text[1:]
		case first == '"':
			token, text = unescapeUntil(text[1:], `"`)
			text, closed = strings.CutPrefix(text, `"`)
		case first == '[':
			token, text, closed = strings.Cut(text, "]")
			token += "]"
		default:
			token, text = unescapeUntil(text, specials+" \t(\"[")
		}
		if !closed {
			return "", nil, false
		}
		if first != '(' {
			found = append(found, kind)
			texts = append(texts, token)
		}
	}
	return string(found), texts, true
}

// unescapeUntil reads up to the first of some characters that has no backslash before it.
func unescapeUntil(text, stops string) (word, rest string) {
	var read []byte
	for text != "" && strings.IndexByte(stops, text[0]) < 0 {
		if text[0] == '\\' && len(text) > 1 {
			text = text[1:]
		}
		read = append(read, text[0])
		text = text[1:]
	}
	return string(read), text
}

// skipComment returns what follows the comment with which a text begins. Comments nest.
func skipComment(text string) (rest string, closed bool) {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '(':
			depth++
		case ')':
			depth--
		}
		if depth == 0 {
			return text[i+1:], true
		}
	}
	return "", false
}
