package smtp

import (
	"slices"
	"strings"

	"mailproof/fakes/ledger"
)

// hidden stands in a dialogue for what may be a credential.
const hidden = "(hidden)"

// dialogue passes the lines of one connection to [Options.OnLine].
type dialogue struct {
	onLine func(session int64, line ledger.Line) // may be nil
	now    func() int64
	peer   *peer
}

func (d *dialogue) tell(kind, text string) {
	if d.onLine != nil {
		d.onLine(d.peer.session, ledger.Line{At: d.now(), Kind: kind, Text: ledger.Clip(text)})
	}
}

// tellCommand hides what follows the mechanism of AUTH, and the response to a challenge (inAuth). It also hides an
// unknown command: a client may send its password although AUTH was refused.
func (d *dialogue) tellCommand(line []byte, inAuth bool) {
	if d.onLine == nil {
		return
	}
	verb, arg := split(line)
	text := strings.TrimRight(string(line), "\r\n")
	mechanism, _, hasSecret := strings.Cut(string(arg), " ")
	switch {
	case inAuth, !slices.Contains(verbs, verb):
		text = hidden
	case verb == "AUTH" && hasSecret:
		text = "AUTH " + mechanism + " " + hidden
	}
	d.tell(ledger.LineClient, text)
}

func (d *dialogue) tellClosed(byClient bool) {
	who := ledger.LineServer
	if byClient {
		who = ledger.LineClient
	}
	d.tell(ledger.LineClosed, who)
}
