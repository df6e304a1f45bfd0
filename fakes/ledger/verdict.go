package ledger

// Verdict is what happened to one key, over all its attempts and recipients.
type Verdict struct {
	Key      string `json:"key"`
	Attempts int    `json:"attempts"`
	// Recipients counts the stored emails of each; Copies is the largest count.
	Recipients map[string]int `json:"recipients"`
	Copies     int            `json:"copies"`
	// Deduplicated attempts; Accepted and Refused answers that were written
	// whole (2yz; 4yz and 5yz); Silent attempts that ended without one.
	Deduplicated int `json:"deduplicated"`
	Accepted     int `json:"accepted"`
	Refused      int `json:"refused"`
	Silent       int `json:"silent"`
	Breaches     int `json:"breaches"`
	Running      int `json:"running"`
	// Findings of all attempts, each once.
	Findings []string `json:"findings,omitempty"`
	// ProvenAbsent: all attempts ended and nothing was stored.
	ProvenAbsent bool `json:"proven_absent"`
	// Verdict in a word: once, duplicated, absent, unseen, running.
	Verdict string `json:"verdict"`
}

func verdictOf(key string, rows []Attempt) Verdict {
	v := Verdict{Key: key, Recipients: map[string]int{}}
	for _, a := range rows {
		v.add(a)
	}
	switch {
	case v.Copies > 1:
		v.Verdict = "duplicated"
	case v.Copies == 1:
		v.Verdict = "once"
	case v.Running > 0:
		v.Verdict = "running"
	case v.Attempts == 0:
		v.Verdict = "unseen"
	default:
		v.Verdict, v.ProvenAbsent = "absent", true
	}
	return v
}

func (v *Verdict) add(a Attempt) {
	v.Attempts++
	if a.Open() {
		v.Running++
	}
	if a.Stored {
		v.Recipients[a.Recipient]++
		v.Copies = max(v.Copies, v.Recipients[a.Recipient])
	}
	if a.Deduplicated {
		v.Deduplicated++
	}
	if a.Breach {
		v.Breaches++
	}
	v.Findings = union(v.Findings, a.Findings)
	switch {
	case a.ReplyWritten && a.Code >= 200 && a.Code < 300:
		v.Accepted++
	case a.ReplyWritten:
		v.Refused++
	case !a.Open():
		v.Silent++
	}
}

// Verdict returns what happened to one key (see [Attempt.Identity]).
func (l *Ledger) Verdict(key string) Verdict { return verdictOf(key, l.Of(key)) }

// Verdicts returns what happened to each key, in the order in which the keys
// first appeared. Attempts that ended before the email was read belong to no
// key; they are left out.
func (l *Ledger) Verdicts() []Verdict {
	var order []string
	by := map[string][]Attempt{}
	for _, a := range l.Snapshot() {
		if a.DotAt == 0 {
			continue
		}
		k := a.Identity()
		if by[k] == nil {
			order = append(order, k)
		}
		by[k] = append(by[k], a)
	}
	out := make([]Verdict, 0, len(order))
	for _, k := range order {
		out = append(out, verdictOf(k, by[k]))
	}
	return out
}
