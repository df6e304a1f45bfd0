package dialect

import (
	"cmp"
	"slices"
	"strconv"
	"sync"
	"time"

	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/script"
)

// What becomes of an SMS, and of its callbacks. They have the names of Resend's actions, so that one rule
// fits both. Package providers explains each.
const (
	Deliver      script.Kind = "deliver"
	Undelivered  script.Kind = "bounce"
	Fail         script.Kind = "fail"
	Defer        script.Kind = "defer"
	BadSignature script.Kind = "alter-signature"
)

func smsActions() map[script.Kind][]script.Stage {
	life, hook := []script.Stage{httpcore.StageLifecycle}, []script.Stage{httpcore.StageWebhook}
	return map[script.Kind][]script.Stage{
		Deliver: life, Undelivered: life, Fail: life, Defer: life,
		script.Drop: hook, script.Delay: hook, script.Duplicate: hook, script.Reorder: hook, BadSignature: hook,
	}
}

// SMS is a message that Twilio has accepted, as it is now.
type SMS struct {
	SID, Account   string
	To, From, Body string
	Service        string // MessagingServiceSid
	Media          int    // number of pictures
	// Status is queued (accepted with a Service), sent, delivered, undelivered or failed. The last two have an ErrorCode.
	Status    string
	ErrorCode int
	// Sent is zero while it is queued, Updated before its first change.
	Created, Sent, Updated time.Time
}

// change is a status that an SMS has from some time on.
type change struct {
	at     time.Time // on the movable clock
	status string
	code   int
}

// planned is an SMS with all that will become of it.
type planned struct {
	SMS
	changes []change
}

func (p planned) at(now time.Time) SMS {
	t := p.SMS
	for _, c := range p.changes {
		if !c.at.After(now) {
			t.Status, t.ErrorCode, t.Updated, t.Sent = c.status, c.code, c.at, cmp.Or(t.Sent, c.at)
		}
	}
	return t
}

// carrier keeps the SMS, and tells their senders what becomes of them.
type carrier struct {
	core   *httpcore.Server
	opt    Options
	sender *httpcore.Sender[Callback]

	mu     sync.Mutex
	all    []*planned // its elements are never overwritten, so that it can be read without the lock
	bySID  map[string]*planned
	freeAt map[string]time.Time // when the queue of each sender is empty
}

func newCarrier(core *httpcore.Server, opt Options) *carrier {
	sender := httpcore.NewSender[Callback](opt.RemoteWebhooks, callbackTimeout, parallelCallbacks, core.Engine.Now)
	core.OnAdvance(sender.ClockMoved)
	return &carrier{core: core, opt: opt, sender: sender, bySID: map[string]*planned{}, freeAt: map[string]time.Time{}}
}

// accept keeps an SMS, and asks the rules what becomes of it. callback is a URL, or "".
func (k *carrier) accept(r *request, t SMS, callback string, validity time.Duration) {
	a := script.Action{Kind: Deliver}
	if faults := k.core.Engine.Decide(r.Event(httpcore.StageLifecycle)); len(faults) > 0 {
		r.Note(faults[len(faults)-1])
		a = faults[len(faults)-1].Action
	}
	k.mu.Lock()
	p := &planned{t, k.enqueue(t, a, validity)}
	k.bySID[t.SID], k.all = p, append(k.all, p)
	k.mu.Unlock()
	if callback != "" {
		_, password, _ := r.R.BasicAuth()
		k.follow(*p, callback, cmp.Or(k.opt.AuthToken, password))
	}
}

// enqueue puts an SMS behind the others of its sender. One that would wait too long fails. The caller holds k.mu.
func (k *carrier) enqueue(t SMS, a script.Action, validity time.Duration) []change {
	sender := t.Account + " " + cmp.Or(t.From, t.Service)
	wait := max(k.freeAt[sender].Sub(t.Created), 0)
	changes := changesOf(a, t.Created.Add(wait), k.opt.DeliverAfter)
	switch {
	case wait > twilioQueue:
		return []change{{t.Created, "failed", 30001}}
	case validity > 0 && changes[0].at.Sub(t.Created) > validity:
		return []change{{t.Created.Add(validity), "failed", 30036}}
	case k.opt.SegmentRate > 0:
		k.freeAt[sender] = t.Created.Add(wait + time.Duration(segments(t.Body))*time.Second/time.Duration(k.opt.SegmentRate))
	}
	return changes
}

func changesOf(a script.Action, now time.Time, usual time.Duration) []change {
	code, _ := strconv.Atoi(a.Error)
	end := now.Add(a.For.Or(usual))
	switch a.Kind {
	case Fail:
		return []change{{end, "failed", cmp.Or(code, 30008)}}
	case Undelivered:
		return []change{{now, "sent", 0}, {end, "undelivered", cmp.Or(code, 30003)}}
	case Defer:
		return []change{{end, "sent", 0}, {end.Add(usual), "delivered", 0}}
	}
	return []change{{now, "sent", 0}, {end, "delivered", 0}}
}

func (k *carrier) find(account, sid string) (SMS, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	p, ok := k.bySID[sid]
	if !ok || p.Account != account {
		return SMS{}, false
	}
	return p.at(k.core.Wall()), true
}

// list returns at most n of the SMS that fit, the newest first. It begins behind the one of the SID after, if that
// is not "", and leaves out the first skip. It returns false if that SID is unknown.
func (k *carrier) list(after string, skip, n int, fits func(SMS) bool) (found []SMS, ok bool) {
	k.mu.Lock()
	all := k.all
	end, known := k.bySID[after]
	k.mu.Unlock()
	if known {
		all = all[:slices.Index(all, end)]
	} else if after != "" {
		return nil, false
	}
	now := k.core.Wall()
	for i := len(all) - 1; i >= 0 && len(found) < n; i-- {
		if t := all[i].at(now); fits(t) {
			if skip--; skip < 0 {
				found = append(found, t)
			}
		}
	}
	return found, true
}

// SMS returns all that were accepted, the oldest first.
func (s *Set) SMS() []SMS {
	all, _ := s.carrier.list("", 0, s.core.Ledger.Max, func(SMS) bool { return true })
	slices.Reverse(all)
	return all
}

// drop forgets an SMS that the ledger has dropped.
func (k *carrier) drop(sid string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if i := slices.Index(k.all, k.bySID[sid]); i == 0 {
		k.all = k.all[1:]
	} else if i > 0 {
		k.all = slices.Concat(k.all[:i], k.all[i+1:])
	}
	delete(k.bySID, sid)
}

func (k *carrier) forget() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.sender.Forget()
	k.all, k.bySID = nil, map[string]*planned{}
	clear(k.freeAt)
}
