package smtp

import (
	"slices"
	"strings"

	"mailproof/fakes/ledger"
)

// hidden stands in a dialogue for what may be a credential.
const hidden = "(hidden)"

// tell passes a line to [Options.OnLine].
func (c *conn) tell(kind, text string) {
	if onLine := c.srv.opt.OnLine; onLine != nil {
		onLine(c.id, ledger.Line{At: c.srv.Now(), Kind: kind, Text: ledger.Clip(text)})
	}
}

// tellCommand hides what follows the mechanism of AUTH. It also hides an unknown command: a client may send its
// password although AUTH was refused.
func (c *conn) tellCommand(line []byte) {
	if c.srv.opt.OnLine == nil {
		return
	}
	verb, arg := split(line)
	text := strings.TrimRight(string(line), "\r\n")
	mechanism, _, hasSecret := strings.Cut(string(arg), " ")
	switch {
	case c.inAuth, !slices.Contains(verbs, verb):
		text = hidden
	case verb == "AUTH" && hasSecret:
		text = "AUTH " + mechanism + " " + hidden
	}
	c.tell(ledger.LineClient, text)
}

func (c *conn) tellClosed(byClient bool) {
	who := ledger.LineServer
	if byClient {
		who = ledger.LineClient
	}
	c.tell(ledger.LineClosed, who)
}

// tellAttempts passes the rows to [Options.OnAttempt], without holding a lock.
func (t *tx) tellAttempts() {
	onAttempt := t.c.srv.opt.OnAttempt
	if onAttempt == nil {
		return
	}
	var rows []Attempt
	t.update(func(a *Attempt) { rows = append(rows, *a) })
	for _, a := range rows {
		onAttempt(a)
	}
}
