package mailpit

import (
	"errors"
	"net/http"
	"net/mail"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/fakes/internal/mailbox"
)

// common is what a row of a list and a whole message share.
type common struct {
	ID, MessageID        string
	From                 mail.Address
	To, Cc, Bcc, ReplyTo []*mail.Address
	Subject, Username    string
	Tags                 []string
	Size                 int64
	Mailproof            origin
}

// origin links a message to the ledger. Mailpit has none of it.
type origin struct {
	Rows       []int64
	Recipients []string
	Sender     string `json:",omitempty"`
	Transport  string
	Fault      string `json:",omitempty"`
	Copy       int
	Problem    string `json:",omitempty"`
}

type row struct {
	common
	Read        bool
	Created     time.Time
	Attachments int
	Snippet     string
}

func commonOf(m *mailbox.Message, problem string) common {
	h := m.Header()
	return common{
		ID: m.PublicID(), MessageID: h.MessageID, From: h.From, To: h.To, Cc: h.Cc, Bcc: h.Bcc, ReplyTo: orEmpty(h.ReplyTo),
		Subject: h.Subject, Username: m.Username, Tags: m.Tags(), Size: m.RawSize(),
		Mailproof: origin{m.Rows, m.Recipients, m.Sender, m.Transport, m.Fault(), m.Copy(), problem},
	}
}

// withoutNull is for all but lists, where Mailpit writes null for no address.
func (c common) withoutNull() common {
	c.To, c.Cc, c.Bcc = orEmpty(c.To), orEmpty(c.Cc), orEmpty(c.Bcc)
	return c
}

func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

func rowOf(m *mailbox.Message) row {
	s := m.Summary()
	return row{commonOf(m, s.Problem), m.Read(), created(m), s.Attachments, s.Snippet}
}

func created(m *mailbox.Message) time.Time { return m.At.Truncate(time.Millisecond) }

func countUnread(messages []*mailbox.Message) (n int) {
	for _, m := range messages {
		if !m.Read() {
			n++
		}
	}
	return n
}

// paging reads start and limit, and ignores values that make no sense.
func paging(q url.Values) (start, limit int) {
	start, _ = strconv.Atoi(q.Get("start"))
	limit, err := strconv.Atoi(q.Get("limit"))
	if err != nil || limit < 0 {
		limit = 50
	}
	return max(start, 0), limit
}

func page(messages []*mailbox.Message, start, limit int) []*mailbox.Message {
	messages = messages[min(start, len(messages)):]
	return messages[:min(limit, len(messages))]
}

// fromPage reports whether a request wants emails as the fake's own page reads them, not as Mailpit does.
func fromPage(r *http.Request) bool { return r.URL.Query().Get("as") == "page" }

// find runs a search, within the request's parameter before if it has one.
func (a *API) find(r *http.Request, search string) ([]*mailbox.Message, error) {
	params := r.URL.Query()
	parse := mailbox.ParseQuery
	if fromPage(r) {
		parse = mailbox.ParseShownQuery
	}
	q, err := parse(search, params.Get("tz"))
	if err == nil && r.Method == http.MethodDelete {
		err = q.CheckComplete()
	}
	if err != nil {
		return nil, err
	}
	if fromPage(r) && params.Has("id") { // unlike fetching the message, this leaves it unread
		named := a.Box.Get(params.Get("id"))
		q = q.And(func(m *mailbox.Message) bool { return slices.Contains(named, m) })
	}
	if params.Get("before") != "" {
		before, err := mailbox.ParseDate(params.Get("before"), params.Get("tz"))
		if err != nil {
			return nil, err
		}
		q = q.And(func(m *mailbox.Message) bool { return created(m).Before(before) })
	}
	return a.Box.Search(q), nil
}

func (a *API) findByQuery(r *http.Request) ([]*mailbox.Message, error) {
	search := strings.TrimSpace(r.URL.Query().Get("query"))
	if search == "" {
		return nil, statusError{http.StatusBadRequest, "Error: no search query"}
	}
	return a.find(r, search)
}

func (a *API) list(w http.ResponseWriter, r *http.Request) error {
	found, err := a.find(r, "")
	if err != nil {
		return err
	}
	start, limit := paging(r.URL.Query())
	shown := found
	if limit > 0 {
		shown = page(found, start, limit)
	}
	if r.URL.Query().Get("before") != "" { // Mailpit counts the whole mailbox all the same
		found = a.Box.All()
	}
	return a.writeList(w, r, found, shown, start)
}

func (a *API) search(w http.ResponseWriter, r *http.Request) error {
	found, err := a.findByQuery(r)
	if err != nil {
		return err
	}
	start, limit := paging(r.URL.Query())
	return a.writeList(w, r, found, page(found, start, limit), start)
}

func (a *API) writeList(w http.ResponseWriter, r *http.Request, found, shown []*mailbox.Message, start int) error {
	all := a.Box.All()
	tags, _ := mailbox.CountTags(all)
	rows := make([]row, len(shown))
	for i, m := range shown {
		rows[i] = rowOf(m)
		if fromPage(r) {
			rows[i].Snippet = m.Shown().Snippet
			rows[i].Attachments = m.Shown().Attachments
		}
	}
	return writeJSON(w, map[string]any{
		"total": len(all), "unread": countUnread(all), "tags": tags, "start": start, "count": len(rows),
		"messages_count": len(found), "messages_unread": countUnread(found), "messages": rows,
	})
}

func (a *API) setRead(w http.ResponseWriter, r *http.Request) error {
	var body struct {
		Read   bool
		IDs    []string
		Search string
	}
	if err := readJSON(r, &body); err != nil {
		return err
	}
	switch {
	case len(body.IDs) > 0 && body.Search != "":
		return errors.New("give either IDs or Search, not both")
	case len(body.IDs) > 0:
		a.mark(body.Read, a.Box.Get(body.IDs...)...)
	default:
		found, err := a.find(r, body.Search)
		if err != nil {
			return err
		}
		a.mark(body.Read, found...)
	}
	return writeOK(w)
}

func (a *API) mark(read bool, messages ...*mailbox.Message) {
	var updates []event
	for _, m := range messages {
		if m.SetRead(read) {
			updates = append(updates, event{"update", map[string]any{"ID": m.PublicID(), "Read": read}})
		}
	}
	a.events.publish(updates...)
}

func (a *API) deleteMessages(w http.ResponseWriter, r *http.Request) error {
	var body struct{ IDs []string }
	err := readJSON(r, &body)
	switch {
	case statusOf(err) == http.StatusRequestEntityTooLarge:
		return err
	case err == nil && len(body.IDs) > 0:
		a.delete(a.Box.Get(body.IDs...))
	default: // also for broken JSON, as in Mailpit
		a.Box.Delete(a.Box.All())
		a.events.publish(event{Type: "truncate"})
	}
	if isMailHogClient(r) {
		return nil
	}
	return writeOK(w)
}

func (a *API) deleteSearch(w http.ResponseWriter, r *http.Request) error {
	found, err := a.findByQuery(r)
	if err != nil {
		return err
	}
	a.delete(found)
	return writeOK(w)
}

func (a *API) delete(messages []*mailbox.Message) {
	a.Box.Delete(messages)
	var deletions []event
	for _, m := range messages {
		deletions = append(deletions, event{"delete", map[string]string{"ID": m.PublicID()}})
	}
	a.events.publish(deletions...)
}
