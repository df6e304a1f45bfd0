package smtp

import (
	"bytes"
	"slices"
	"strings"

	"mailproof/fakes/internal/shared"
)

// sequence is where one connection stands in the order of SMTP's commands.
type sequence struct {
	opt *Options

	verb       string // the command that is being answered; "" is the greeting
	sender     string // of the latest MAIL, if [normalizeMail] has taken it out
	introduced bool   // by EHLO or HELO, since the greeting or STARTTLS
	loggedIn   bool
	inAuth     bool // the next line answers a 334
	resetting  bool // go-smtp gets a RSET that the client has not sent, and its reply is dropped
	chunks     chunking
}

// chunking is how far an email that is sent with BDAT has come.
type chunking uint8

const (
	noChunk chunking = iota
	chunkAccepted
	chunkRefused // the chunks that follow must not become an email (RFC 3030 2)
)

// accepted follows a positive answer of go-smtp.
func (s *sequence) accepted() {
	switch s.verb {
	case "AUTH":
		s.loggedIn = true
	case "EHLO", "HELO":
		s.introduced = true
	}
}

// answered follows what an answer that was sent means for the next line.
func (s *sequence) answered(whole []byte) {
	switch {
	case whole[0] == '2' && (s.verb == "RSET" || s.verb == "EHLO" || s.verb == "HELO"):
		s.chunks = noChunk // also if go-smtp had no session to reset
	case bytes.HasPrefix(whole, []byte("334")):
		s.inAuth = true
	}
}

// resetDone follows the reply to a RSET that the client has not sent.
func (s *sequence) resetDone() {
	s.resetting = false
	s.chunks = noChunk
}

var nestedMail = reply{503, "5.5.1", "Nested MAIL command: send RSET first"}

// refusal is the reply to the present command if the state of the session does not allow it (RFC 5321 4.1.4), or if
// it has an argument that go-smtp does not check. Its code is 0 for any other command. The codes are those of Postfix.
// tx is nil outside a transaction.
func (s *sequence) refusal(arg []byte, tx *tx, secured bool) reply {
	is := func(verbs ...string) bool { return slices.Contains(verbs, s.verb) }
	bare := len(bytes.TrimSpace(arg)) == 0
	switch {
	case is("MAIL", "AUTH") && !s.introduced:
		return reply{503, "5.5.1", "Send EHLO first, and again after STARTTLS"}
	case is("MAIL", "AUTH") && s.opt.RequireTLS && !secured:
		return reply{530, "5.7.0", "Must issue a STARTTLS command first"}
	case is("MAIL") && s.opt.RequireAuth && !s.loggedIn:
		return usual[530]
	case is("MAIL") && tx != nil:
		return nestedMail
	case is("AUTH") && tx != nil:
		return reply{503, "5.5.1", "AUTH is not allowed after MAIL"}
	case is("BDAT") && s.chunks == chunkRefused:
		return reply{551, "5.0.0", "Chunk discarded, because an earlier one was refused"}
	case is("RCPT", "DATA", "BDAT") && tx == nil:
		return reply{503, "5.5.1", "Send MAIL first"}
	case is("MAIL", "RCPT", "DATA") && s.chunks != noChunk:
		return reply{503, "5.5.1", s.verb + " is not allowed after BDAT"}
	case is("DATA", "BDAT") && len(tx.rcpts) == 0:
		return reply{554, "5.5.1", "No valid recipients"}
	case is("DATA", "RSET", "STARTTLS") && !bare:
		return reply{501, "5.5.4", s.verb + " takes no argument"}
	case is("EHLO", "HELO") && bare && !s.opt.lenient(), is("VRFY") && bare:
		return reply{501, "5.5.4", s.verb + " needs an argument"}
	case is("STARTTLS") && secured:
		return reply{554, "5.5.1", "TLS is already active"}
	}
	return reply{}
}

// lenient reports whether the server is the inbox, which like Mailpit takes mailers on a machine with a bad host name.
func (o *Options) lenient() bool { return shared.Of(o.Shared) != nil }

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
