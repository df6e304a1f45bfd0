package dialect

import (
	"cmp"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/script"
)

// Options are those of package providers.
type Options struct {
	KeyHeader      string
	KeepMails      int64
	DeliverAfter   time.Duration
	SegmentRate    int
	RemoteWebhooks bool
	CallbackAddr   string
	AuthToken      string
	OnBody         func(hash string, email []byte)
}

// Set is some dialects on one server, with what they have stored. The nil Set has stored nothing.
type Set struct {
	core     *httpcore.Server
	dialects []*Dialect
	opt      Options
	carrier  *carrier

	mu       sync.Mutex
	contents *httpcore.Contents
	byRow    map[int64]extent
}

// extent is where an email is in the contents.
type extent struct {
	from int64
	size int
}

// NewSet prepares the dialects for a server that does not serve yet.
func NewSet(core *httpcore.Server, dialects []*Dialect, opt Options) (*Set, error) {
	if opt.KeepMails > 0 {
		opt.KeepMails = max(opt.KeepMails, 64<<20) // the largest email fits
	}
	contents, err := httpcore.NewContents(opt.KeepMails)
	if err != nil {
		return nil, err
	}
	opt.KeyHeader = cmp.Or(opt.KeyHeader, "X-Dedupe-Key")
	return &Set{core: core, dialects: dialects, opt: opt, carrier: newCarrier(core, opt), contents: contents, byRow: map[int64]extent{}}, nil
}

// Serve answers a request whose host name or path belongs to one of the dialects, and reports whether it did.
func (s *Set) Serve(c *httpcore.Call) bool {
	r := s.newRequest(c)
	if r.dialect == nil {
		return false
	}
	r.serve()
	return true
}

// ServeAll answers any request. One that belongs to no dialect gets the 404 of the last.
func (s *Set) ServeAll(c *httpcore.Call) {
	r := s.newRequest(c)
	r.dialect = cmp.Or(r.dialect, s.dialects[len(s.dialects)-1])
	r.serve()
}

func (s *Set) newRequest(c *httpcore.Call) *request {
	r := &request{Call: c, set: s, path: path.Clean("/" + c.R.URL.Path), room: maxExpanded}
	candidates := slices.DeleteFunc(slices.Clone(s.dialects), func(d *Dialect) bool { return !d.OwnsHost(c.R.Host) })
	if len(candidates) > 0 {
		r.dialect, r.shown = candidates[len(candidates)-1], c.R.Host
	} else {
		candidates = s.dialects
	}
	r.shown += c.R.URL.Path
	lower := strings.ToLower(r.path)
	if i := slices.IndexFunc(candidates, func(d *Dialect) bool { return d.paths.MatchString(lower) }); i >= 0 {
		r.dialect = candidates[i]
	}
	return r
}

// keep stores the email of some rows.
func (s *Set) keep(m *Message, raw []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	from, err := s.contents.Add(raw)
	if err != nil {
		return err
	}
	for _, row := range m.rows {
		s.byRow[row.ID()] = extent{from, len(raw)}
	}
	return nil
}

// remover returns a function that forgets the message of these rows.
func (s *Set) remover(rows []int64, id string) func() {
	return func() {
		s.carrier.drop(id)
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, row := range rows {
			delete(s.byRow, row)
		}
	}
}

// Mail returns the stored email or SMS of a ledger row, as RFC 5322 has it.
func (s *Set) Mail(row int64) ([]byte, bool) {
	if s == nil {
		return nil, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.byRow[row]
	if !ok {
		return nil, false
	}
	raw, err := s.contents.Read(at.from, at.size)
	return raw, err == nil
}

// Forget empties what was stored.
func (s *Set) Forget() {
	if s == nil {
		return
	}
	s.carrier.forget()
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.byRow)
	s.contents.Reset()
}

// Close ends the callbacks. Close the server first.
func (s *Set) Close() error {
	if s == nil {
		return nil
	}
	s.carrier.sender.Close()
	return s.contents.Close()
}

// request is one call in one dialect.
type request struct {
	*httpcore.Call
	set      *Set
	dialect  *Dialect
	path     string // without repeated and closing slashes
	shown    string // how the list of unknown routes names it
	messages []*Message
	room     room
}

func (r *request) serve() {
	r.Provider, r.Transport = r, r.dialect.Name
	e := r.dialect.route(r)
	switch {
	case e.read != nil:
		r.send(e)
	case r.Stop(r.At(httpcore.StageOther)):
	case e.answer == nil:
		r.set.core.NoteUnknown(r.R.Method, r.shown)
		r.fail(r.dialect.usual[http.StatusNotFound].saying("This fake has no endpoint for %s %s%s", r.R.Method, r.shown, r.Hint()))
	case !r.fail(r.unauthorized()):
		if x, f := e.answer(r); !r.fail(f) {
			r.Answer(x)
		}
	}
}

// is reports whether the request has this method and, in any case of letters, this path.
func (r *request) is(method, path string) bool {
	return r.R.Method == method && strings.EqualFold(r.path, path)
}

func (r *request) unauthorized() *failure {
	if name := r.dialect.credentials; name == "" || r.R.Header.Get(name) != "" {
		return nil
	}
	return new(r.dialect.usual[http.StatusUnauthorized])
}

func (r *request) invalid(format string, args ...any) *failure {
	return r.dialect.usual[http.StatusBadRequest].saying(format, args...)
}

func (r *request) tooLarge() *failure { return new(r.dialect.usual[http.StatusRequestEntityTooLarge]) }

// fail answers with f, and reports whether there is one.
func (r *request) fail(f *failure) bool {
	if f != nil {
		r.Answer(r.refusal(*f, r.Recipients, 0))
	}
	return f != nil
}

func (r *request) refusal(f failure, to []string, wait time.Duration) answer {
	x := r.dialect.refuse(r, f.about(to), wait)
	x.Means = r.dialect.meaning(f)
	return x
}

func (f failure) about(to []string) failure {
	f.text = strings.Replace(f.text, "{to}", strings.Join(to, ", "), 1)
	return f
}

func (r *request) Refusal(a script.Action, wait time.Duration) answer {
	return r.refusal(r.dialect.scripted(a, r.set.dialects), r.Recipients, wait)
}

func (r *request) MailHeader(name string) []string {
	var values []string
	for _, m := range r.messages {
		values = append(values, m.Headers.Values(name)...)
	}
	return values
}

func (*request) Act(script.Stage, script.Action) bool { return false }

func (*request) Ending() {}
