package smtp

import (
	"bytes"
	"slices"
	"strings"

	"mailproof/fakes/internal/shared"
)

// chunking is how far an email that is sent with BDAT has come.
type chunking uint8

const (
	noChunk chunking = iota
	chunkAccepted
	chunkRefused // the chunks that follow must not become an email (RFC 3030 2)
)

var nestedMail = reply{503, "5.5.1", "Nested MAIL command: send RSET first"}

// refusal is the reply to a command that the state of the session does not allow (RFC 5321 4.1.4), or to
// an argument that go-smtp does not check. Its code is 0 for any other command. The codes are those of Postfix.
func (c *conn) refusal(verb string, arg []byte) reply {
	is := func(verbs ...string) bool { return slices.Contains(verbs, verb) }
	tx, bare := c.tx(), len(bytes.TrimSpace(arg)) == 0
	switch {
	case is("MAIL", "AUTH") && !c.introduced:
		return reply{503, "5.5.1", "Send EHLO first, and again after STARTTLS"}
	case is("MAIL", "AUTH") && c.srv.opt.RequireTLS && !c.secured:
		return reply{530, "5.7.0", "Must issue a STARTTLS command first"}
	case is("MAIL") && c.srv.opt.RequireAuth && !c.loggedIn:
		return usual[530]
	case is("MAIL") && tx != nil:
		return nestedMail
	case is("AUTH") && tx != nil:
		return reply{503, "5.5.1", "AUTH is not allowed after MAIL"}
	case is("BDAT") && c.chunks == chunkRefused:
		return reply{551, "5.0.0", "Chunk discarded, because an earlier one was refused"}
	case is("RCPT", "DATA", "BDAT") && tx == nil:
		return reply{503, "5.5.1", "Send MAIL first"}
	case is("MAIL", "RCPT", "DATA") && c.chunks != noChunk:
		return reply{503, "5.5.1", verb + " is not allowed after BDAT"}
	case is("DATA", "BDAT") && len(tx.rcpts) == 0:
		return reply{554, "5.5.1", "No valid recipients"}
	case is("DATA", "RSET", "STARTTLS") && !bare:
		return reply{501, "5.5.4", verb + " takes no argument"}
	case is("EHLO", "HELO") && bare && !c.lenient(), is("VRFY") && bare:
		return reply{501, "5.5.4", verb + " needs an argument"}
	case is("STARTTLS") && c.secured:
		return reply{554, "5.5.1", "TLS is already active"}
	}
	return reply{}
}

// lenient reports whether the server is the inbox, which like Mailpit takes mailers on a machine with a bad host name.
func (c *conn) lenient() bool { return shared.Of(c.srv.opt.Shared) != nil }

var badAddress = reply{501, "5.1.3", "Bad address syntax"}

// badDomain reports whether an address ends with no host name, or is a list. go-smtp takes all that follows the first @.
func badDomain(address string, outerHyphens bool) bool {
	at := strings.LastIndexByte(address, '@')
	if at < 0 || strings.HasPrefix(address[at:], "@[") {
		return false
	}
	for label := range strings.SplitSeq(strings.TrimSuffix(address[at+1:], "."), ".") {
		badHyphen := !outerHyphens && strings.Trim(label, "-") != label
		if label == "" || badHyphen || strings.ContainsAny(label, "!\"#$%&'()*+,/:;<=?[\\]^`{|}~") {
			return true
		}
	}
	return strings.ContainsAny(address[strings.IndexByte(address, '@'):], ",;")
}
