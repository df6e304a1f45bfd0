package mailbox

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/jhillyerd/enmime/v2"
	"github.com/stretchr/testify/require"

	"mailproof/fakes/ledger"
)

type store struct {
	*Box
	mails map[int64][]byte
	reads int
}

func newStore(keep ledger.Retention) *store {
	s, l := &store{mails: map[int64][]byte{}}, ledger.New()
	l.Retention = keep
	s.Box = New(l, func(row int64) ([]byte, bool) {
		s.reads++
		raw, ok := s.mails[row]
		return raw, ok
	})
	return s
}

func (s *store) add(to, raw string) {
	row := s.ledger.Begin(ledger.Attempt{Transport: "smtp", Sender: "shop@x", Recipient: to, Subject: "Hello"})
	row.Store("", 1)
	s.mails[row.ID()] = []byte(raw)
	s.ledger.AddMessage([]*ledger.Row{row}, int64(len(raw)), func() { delete(s.mails, row.ID()) })
	row.Finish(2, nil)
}

func query(t testing.TB, search string) Query {
	q, err := ParseQuery(search, "")
	require.NoError(t, err)
	return q
}

func TestTheViewFollowsALedgerThatDrops(t *testing.T) {
	s := newStore(ledger.Retention{Messages: 3})
	for i := range 20 {
		s.add(fmt.Sprint(i, "@x"), "\r\ntext")
		require.Len(t, s.Search(query(t, "text")), min(i+1, 3))
	}
	require.Len(t, s.similar, 3)
	require.Empty(t, s.Get(s.PublicID(17)))
	require.Len(t, s.Get(s.PublicID(18)), 1)
}

func TestOnlyTheNewestMessagesKeepTheirText(t *testing.T) {
	s := newStore(ledger.Retention{})
	for range 10 {
		s.add("ann@x", "\r\n"+strings.Repeat("word ", 200))
	}
	require.Len(t, s.All(), 10)
	require.Zero(t, s.reads)
	require.Len(t, s.search(query(t, "word"), 3500), 10)
	s.reads = 0
	require.Len(t, s.search(query(t, "bcc:ann word"), 3500), 10)
	require.Equal(t, 7, s.reads)
}

func TestAMessageWithoutItsContentStaysListed(t *testing.T) {
	s := newStore(ledger.Retention{})
	s.add("ann@x", "\r\none")
	s.add("ann@x", "\r\ntwo")
	clear(s.mails)
	found := s.Search(query(t, "to:ann subject:hello"))
	require.Len(t, found, 2)
	require.Contains(t, found[0].Summary().Problem, "dropped")
	require.Equal(t, 1, found[0].Copy())
}

func TestSearchHasNoWildcardsAndIgnoresAnyCase(t *testing.T) {
	s := newStore(ledger.Retention{})
	s.add("ann@x", "Subject: Ärger a-b\r\n\r\n100 percent")
	for search, want := range map[string]int{"subject:ärger": 1, "subject:a_b": 0, "100%": 0, "after:1600000000": 1, "before:2020-01-01T10:00:00Z": 0, `before:"Mar 4, 2020"`: 0} {
		require.Len(t, s.Search(query(t, search)), want, search)
	}
}

func TestADeletionChangesNoCopy(t *testing.T) {
	s := newStore(ledger.Retention{Messages: 3})
	s.add("ann@x", "\r\nticket")
	s.add("ann@x", "\r\nticket")
	s.Delete(s.All()[:1])
	require.Equal(t, 2, s.All()[0].Copy())
	for range 10 {
		s.add("bob@x", "\r\nother")
		s.Delete(s.All()[1:])
	}
	require.Len(t, s.WithDeleted(), len(s.ledger.Messages(0)))
	require.Equal(t, 2, s.All()[0].Copy())
}

func TestThePageFindsWhatItShows(t *testing.T) {
	s := newStore(ledger.Retention{})
	s.add("ann@x", strings.Join([]string{
		"X-Order: A-17\r\nContent-Type: multipart/mixed; boundary=b\r\n",
		"Content-Type: text/plain; charset=utf-8\r\n\r\nplainword Cafe\u0301",
		"Content-Type: text/html\r\n\r\n<style>crimson</style><a href='https://x.test/t7'>Zu&shy;stel&shy;lung</a> heute<p>morgen",
		"Content-Type: text/html\r\n\r\nsecondword",
		"Content-Type: text/csv; name=rows.csv\r\nContent-Disposition: attachment\r\n\r\ncsvword",
		"Content-Type: message/rfc822\r\n\r\nSubject: Inner\r\n\r\ninnerword",
	}, "\r\n--b\r\n")+"\r\n--b--\r\n")
	s.add("bob@x", "Subject: Gruss\r\n\r\nSchöne Tage")
	for search, want := range map[string]int{
		"plainword": 1, "café": 1, `"Zustellung heute morgen"`: 1, "Zu\u00adstellung": 1, "x.test/t7": 1, "secondword": 1, "rows.csv": 1,
		"csvword": 1, "innerword": 1, "a-17": 1, "schöne": 1, "bob@x": 1, "from:shop@x": 2, "crimson": 0, "multipart": 0,
	} {
		s.Search(query(t, search)) // Mailpit's text must not take the place of the page's
		q, err := ParseShownQuery(search, "")
		require.NoError(t, err)
		require.Len(t, s.Search(q), want, search)
	}
	require.Equal(t, "Schöne Tage", s.All()[1].Shown().Snippet)
	for _, search := range []string{"to:", "ticket after:", `""`} {
		_, err := ParseShownQuery(search, "")
		require.Error(t, err, search)
	}
}

func FuzzAnyEmailAndSearch(f *testing.F) {
	f.Add("Content-Type: multipart/mixed\r\n\r\nno boundary", "boundary")
	f.Add("no header at all", `-"a b" larger:1k`)
	f.Add(strings.Repeat("Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n", 200), "has:inline")
	f.Add("Content-Type: text/html\r\nTo: <<\r\n\r\n"+strings.Repeat("<div>é", 2000), "İ:İ")
	f.Fuzz(func(t *testing.T, raw, search string) {
		s := newStore(ledger.Retention{})
		s.add("ann@x", raw)
		if q, err := ParseQuery(search, ""); err == nil {
			s.Search(q)
		}
		m := s.All()[0]
		whole, err := io.ReadAll(m.Raw())
		require.NoError(t, err)
		require.EqualValues(t, len(whole), m.RawSize())
		require.True(t, strings.HasSuffix(string(whole), raw) || ReadFields([]byte(raw)).Get("Return-Path") != "")
		m.Content().Bodies().ActionLinks()
		require.LessOrEqual(t, len(m.Summary().Snippet), maxSnippet+len("..."))
	})
}

func FuzzTheFastPathsAgreeWithEnmime(f *testing.F) {
	for _, header := range []string{
		"to:  a@b \r\nTO: c@d", "To:\r\nTo: c@d", "Subject:\r\n a \r\n\t\r\n\tb\r\nCc: a..b@c", "To : a@b", " To: a@b\r\nCc: c@d",
		"Subject: a\r\nb\r\nTo: a.@b", "Subject: a\rb\nTo: a@b@c", "X\r\n Y: 1\r\nTo: a@b.", "To: A+b@c-d.e\r\nSubject: \x00é", "\r\n To: a@b",
	} {
		f.Add(header + "\r\n\r\nFrom: body")
	}
	f.Fuzz(func(t *testing.T, raw string) {
		all, listed := ReadFields([]byte(raw)), readListed([]byte(raw))
		for _, name := range listedNames {
			require.Equal(t, all.Get(name), listed.Get(name), name)
		}
		if want, _ := enmime.ParseAddressList(all.Get("To")); len(want) > 0 {
			require.Equal(t, want, addresses(all.Get("To")))
		} else if quoteOddDots(all.Get("To")) == all.Get("To") {
			require.Empty(t, addresses(all.Get("To")))
		}
	})
}

// BenchmarkFirstSearch shows what a search by recipient costs for each message that is new to it.
func BenchmarkFirstSearch(b *testing.B) {
	s, q := newStore(ledger.Retention{}), query(b, "to:user7@")
	for i := range 5000 {
		to := fmt.Sprintf("user%d@shop.test", i)
		s.add(to, "From: Shop <shop@shop.test>\r\nTo: "+to+"\r\nSubject: Your order\r\nMessage-ID: <1@shop.test>\r\n"+
			"Date: Mon, 2 Jan 2006 15:04:05 +0000\r\nMIME-Version: 1.0\r\nContent-Type: text/html\r\n\r\n"+strings.Repeat("<p>text</p>\r\n", 800))
	}
	b.ReportAllocs()
	for b.Loop() {
		require.Len(b, New(s.ledger, s.mail).Search(q), 1)
	}
}
