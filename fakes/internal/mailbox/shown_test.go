package mailbox

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/fakes/ledger"
)

// finds checks how many messages each search finds on the page.
func (s *store) finds(t *testing.T, counts map[string]int) {
	t.Helper()
	for search, want := range counts {
		q, err := ParseShownQuery(search, "")
		require.NoError(t, err)
		assert.Len(t, s.Search(q), want, search)
	}
}

func TestABareWordSkipsTheHeadersThatMachinesWrite(t *testing.T) {
	s := newStore(ledger.Retention{})
	s.add("ann@x", "Date: Fri, 8 Jan 2027 10:00:00 +0000\r\nMessage-ID: <1299@x>\r\nReferences: <1299@x>\r\nReceived: by x; 8 Jan 2027\r\n"+
		"DKIM-Signature: b=1299\r\nX-Request-Id: 1299\r\nX-Mailer: Jan 1299\r\nX-Order-Id: 1000\r\n\r\ntext")
	s.finds(t, map[string]int{"Jan": 0, "1299": 0, "2027": 0, "1000": 1, "message-id:1299": 1})
}

func TestEachTermOfThePageFindsATextAsItIsShown(t *testing.T) {
	s := newStore(ledger.Retention{})
	const stored = "Zu\u00adstellung  im\u00a0Cafe\u0301"
	var header string
	for _, name := range []string{"From", "To", "Cc", "Bcc", "Reply-To"} {
		header += name + `: "` + stored + "\" <ann@x>\r\n"
	}
	s.add("ann@x", header+"Subject: "+stored+"\r\n\r\n")
	for _, prefix := range []string{"", "subject:", "from:", "to:", "cc:", "bcc:", "reply-to:", "addressed:"} {
		s.finds(t, map[string]int{prefix + `"zustellung im CAFÉ"`: 1, prefix + `"` + stored + `"`: 1, prefix + "lung-im": 0})
		_, err := ParseShownQuery(prefix+"\u00ad", "")
		require.Error(t, err, "%q would find, and delete, everything", prefix)
	}
	require.Empty(t, s.Search(query(t, `subject:"im café"`)), "as in Mailpit")
}

func TestThePageGoesByTheEnvelopeWithoutAToHeader(t *testing.T) {
	s := newStore(ledger.Retention{})
	s.add("ann@x", "Subject: Your ticket\r\n\r\nRow 7")
	s.add("ann@x", "To: bob@x\r\n\r\nRow 8")
	s.finds(t, map[string]int{"to:ann": 1, "to:ann ticket": 1, "bcc:ann": 2})
	require.Empty(t, s.Search(query(t, "to:ann")), "as in Mailpit")
}

func withPicture(id, picture string) string {
	return strings.Join([]string{
		"Content-Type: multipart/related; boundary=b\r\n",
		"\r\n[cid:" + id + "]",
		"Content-Type: text/html\r\n\r\n<img src=\"cid:" + id + "\">",
		"Content-Type: image/png; name=\"" + id + "\"\r\nContent-ID: <" + id + ">\r\n\r\n" + picture,
	}, "\r\n--b\r\n") + "\r\n--b--\r\n"
}

func TestARetryWithAFreshContentIDIsADuplicate(t *testing.T) {
	s := newStore(ledger.Retention{})
	s.add("ann@x", withPicture("1@x", "code of seat 7"))
	s.add("ann@x", withPicture("22@x", "code of seat 7"))
	s.add("ann@x", withPicture("1@x", "code of seat 8"))
	require.Equal(t, 2, s.All()[1].Copy())
	require.Equal(t, 1, s.All()[2].Copy())
}

func TestAFileThatTheHTMLDoesNotShowIsAnAttachment(t *testing.T) {
	s := newStore(ledger.Retention{})
	s.add("ann@x", withPicture("1@x", "logo"))
	s.add("bob@x", strings.Replace(withAttachment(100), "attachment;", "inline;", 1))
	s.finds(t, map[string]int{"has:attachment": 1, "has:attachment to:bob": 1, "has:inline": 1, "has:inline to:ann": 1})
	require.Empty(t, s.Search(query(t, "has:attachment")), "as in Mailpit")
}

func TestEachBlockSeparatesWords(t *testing.T) {
	for _, tag := range []string{"section", "center", "dd", "figcaption", "td", `span style="display: block"`} {
		require.Equal(t, "12 34", collapse(renderedText("<"+tag+">12<"+tag+">34")), tag)
	}
	require.Equal(t, "1234", renderedText("<b>12</b><o:p>34"))
}

func TestThePageFindsHiddenHTMLOnlyInTheSnippet(t *testing.T) {
	s := newStore(ledger.Retention{})
	s.add("ann@x", "Content-Type: text/html\r\n\r\n<div hidden>preheader</div><p>"+strings.Repeat("filler\r\n", 100)+
		`Rech<span style="display:none">zzz</span>nung <template><a href="https://shop.test/ghost">a</a></template>`)
	s.finds(t, map[string]int{"preheader": 1, "Rechnung": 1, "zzz": 0, "ghost": 0})
}

func TestBothFormsOfSigmaAreOneLetter(t *testing.T) {
	s := newStore(ledger.Retention{})
	s.add("ann@x", "Content-Type: text/plain; charset=utf-8\r\n\r\nΟΔΟΣ δρόμος")
	s.finds(t, map[string]int{"οδος": 1, "ΔΡΌΜΟΣ": 1})
}
