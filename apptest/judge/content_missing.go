package judge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/apptest/content"
	"mailproof/apptest/facts"
	"mailproof/apptest/result"
)

// damage is something that a message lacks, although it always has it without a fault.
type damage struct {
	cause
	*facts.Message
	inText bool
	all    []*facts.Message // of the run
}

var damageExemptions = exemptions[damage]{
	// A notice may have the subject of the order's email.
	{"notice-of-a-cancellation", func(r *facts.Run, d damage) bool { return afterCancelling(r, d.Message) }},
	{"another-kind-of-email", func(r *facts.Run, d damage) bool {
		unknown := among(r.Others, d.Attempt) || r.IsReminder(d.Attempt) && unexplored(r, d.Attempt)
		return unknown && d.NewWords() > 0
	}},
	// After a fail-over, each provider builds the text in its own way.
	{"text-of-another-provider", func(_ *facts.Run, d damage) bool {
		return d.inText && !slices.ContainsFunc(d.Template.Samples, func(o *content.Message) bool { return o.Transport == d.Transport })
	}},
	// Another piece lacks something else.
	{"piece-of-a-digest", func(r *facts.Run, d damage) bool {
		return slices.ContainsFunc(d.all, func(o *facts.Message) bool {
			sibling := o.Recipient == d.Recipient && o.Template == d.Template && o.Of != nil
			surplus := sibling && (among(r.Others, o.Attempt) || among(r.Others, d.Attempt))
			return surplus && o.Of != d.Of && len(lacksOf(o)) > 0
		})
	}},
}

func afterCancelling(r *facts.Run, s *facts.Message) bool {
	cancel, cancelled := r.CancelOf(s.Recipient)
	return cancelled && s.Attempt.From > cancel.From
}

// damageOf compares a message with those of its kind without a fault.
func damageOf(r *facts.Run, s *facts.Message, all []*facts.Message) (found []finding) {
	for _, d := range lacksOf(s) {
		d.all = all
		found = append(found, finding{cause: d.cause, exemption: damageExemptions.find(r, d)})
	}
	return found
}

func lacksOf(s *facts.Message) (all []damage) {
	if s.Template == nil || len(s.Template.Samples) < 2 {
		return nil
	}
	add := func(c cause, inText bool) {
		if c.id != "" {
			all = append(all, damage{cause: c, Message: s, inText: inText})
		}
	}
	usual := s.Usual()
	if what := damagedBody(usual, s.Message); what != "" {
		c := because(emptyText, what+"; without a fault, it never is")
		if swapped := swappedBody(usual, s.Message); swapped != "" {
			c = because(emailChanged, swapped).formerly(emptyText)
		}
		add(c, true)
	}
	for _, slot := range usual.Slots {
		add(lackIn(usual, s.Message, slot, "without a fault, this email always has"), slot.Type == content.InText)
	}
	for _, p := range s.Values { // in place of a value that is the same in all samples
		placeholder := p.Type == content.InText && p.Value != "" && content.Blank(p.Value)
		if placeholder && !s.Template.Seen[p.Value] && !(content.Slot{Name: p.Label}).Technical() {
			add(because(missingValue, "it says "+p.Describe()+"; without a fault, this email never does"), true)
		}
	}
	return all
}

// lackIn says what a message lacks in a slot; the zero cause if nothing. samplesHave begins a sentence about them.
func lackIn(e *content.Essentials, s *content.Message, slot content.Slot, samplesHave string) cause {
	blank := s.Blanks(slot)
	emptied := len(blank) > 0 && (!s.Fills(slot) || e.All(func(o *content.Message) bool { return len(o.Blanks(slot)) == 0 }))
	switch {
	case slot.Type == content.InFile:
		return damagedFile(e, s, slot, samplesHave)
	case slot.Type == content.InText:
		if emptied && s.NewWords() == 0 {
			return because(missingValue, fmt.Sprintf("it has %s in %q, where this email otherwise has a value", cmp.Or(blank[0].Value, "nothing"), slot.Name))
		}
	case emptied:
		return because(missingValue, blank[0].Describe()+" lacks a value that it otherwise has")
	case !s.Fills(slot) && !s.MoreLinks && !slot.Technical():
		link := strings.TrimSpace("link " + strings.Replace(slot.Name, "/?", "?", 1))
		return because(missingValue, "it has no "+link+"; "+samplesHave+" one")
	}
	return cause{}
}

// swappedBody describes a message whose only body has another type than usual, and is "" for any other.
func swappedBody(e *content.Essentials, s *content.Message) string {
	onlyText := func(o *content.Message) bool { return o.Text != "" && o.HTML == "" }
	onlyHTML := func(o *content.Message) bool { return o.HTML != "" && o.Text == "" }
	switch {
	case onlyText(s) && e.All(onlyHTML):
		return "its body is plain text; without a fault, it is HTML"
	case onlyHTML(s) && e.All(onlyText):
		return "its body is HTML; without a fault, it is plain text"
	}
	return ""
}

func damagedBody(e *content.Essentials, s *content.Message) string {
	sameWording := s.NewWords() <= 1 // the cut may be inside a word
	for i, name := range []string{"text", "HTML"} {
		body := func(o *content.Message) string { return [...]string{o.Text, o.HTML}[i] }
		skeleton := func(o *content.Message) []string {
			return slices.DeleteFunc(strings.Fields(body(o)), func(w string) bool { return !s.Template.Words[w] })
		}
		longer := func(o *content.Message) bool { return len(body(o)) > len(body(s)) }
		hasMore := func(o *content.Message) bool { return content.IsOneEnd(skeleton(s), skeleton(o)) }
		switch {
		case !e.All(longer), strings.HasSuffix(body(s), content.Any):
		case body(s) == "":
			return "its " + name + " body is missing or empty"
		case sameWording && e.All(hasMore):
			return "its " + name + " body is truncated"
		}
	}
	if !s.Closed && sameWording && e.All(func(o *content.Message) bool { return o.Closed }) {
		return "its HTML body is truncated"
	}
	return ""
}

func damagedFile(e *content.Essentials, s *content.Message, slot content.Slot, samplesHave string) cause {
	own := s.FilesIn(slot)
	counts := facts.Map(e.Samples, func(o *content.Message) int { return len(o.FilesIn(slot)) })
	counts = slices.Compact(slices.Sorted(slices.Values(counts)))
	lacks := func(format string, values ...any) cause {
		return because(missingFile, fmt.Sprintf(format, values...))
	}
	if len(own) == 0 {
		return lacks("it has no %s attachment; %s one", slot.Name, samplesHave)
	}
	if len(own) < counts[0] && len(counts) == 1 {
		return lacks("it has %d %s attachments; %s %d", len(own), slot.Name, samplesHave, counts[0])
	}
	more := len(own) > slices.Max(counts)
	for i, f := range own {
		name, sizes, whole := cmp.Or(f.Name, f.Type), []int(nil), true
		for _, o := range e.Samples {
			files := o.FilesIn(slot)
			like := files[min(i, len(files)-1)]
			sizes, whole = append(sizes, like.Size), whole && like.Whole
		}
		smallest, largest := slices.Min(sizes), slices.Max(sizes)
		mayBeEmpty := largest == 0 || smallest == 0 && strings.HasPrefix(f.Type, "text/") // a list may have no lines
		cut := !f.Whole && (whole || f.Size < smallest-max(2*(largest-smallest), smallest/10, 16))
		piling := more && len(counts) == 1 || len(counts) >= 2*facts.Several
		switch {
		case f.Size == 0 && !mayBeEmpty:
			return lacks("the attachment %s is empty; otherwise it has up to %d bytes", name, largest)
		case cut && i < counts[0] && !more:
			return lacks("the attachment %s is truncated or damaged: it has %d bytes; %s at least %d", name, f.Size, samplesHave, smallest)
		case piling && slices.Contains(own[:i], f):
			return because(repeatedFile, "it has the attachment "+name+" more than once")
		}
	}
	return cause{}
}

// checkTexts finds empty texts. Any other text may be right.
func checkTexts(r *facts.Run) (all []finding) {
	r = withReminders(r)
	var reported []*facts.Email
	add := func(e *facts.Email, attempts []facts.Attempt) {
		if !r.Emptied(e) || among(reported, e.Copies[0]) || among(r.Unexpected, e.Copies[0]) {
			return
		}
		c := because(emptyText, "its text is empty; without a fault, such an email always has one")
		if e.Subject == "" {
			c.detail = "it has neither a subject nor a text"
		}
		f := newFinding(r, unwanted, c.formerly(emailChanged), result.MailUnexpected, e.Recipient, e.Subject, attempts)
		f.about = e
		all = append(all, f)
		reported = append(reported, e)
	}
	for _, d := range r.Arrived() {
		add(d.Email, r.AttemptsOf(d))
	}
	emails := r.EmailsOf(r.Record)
	for _, recipient := range slices.Sorted(maps.Keys(emails)) {
		for _, e := range emails[recipient] {
			add(e, facts.Filter(r.AttemptsTo[recipient], func(a facts.Attempt) bool { return r.Disturbed(a) || hasAttempt(e.Copies, a) }))
		}
	}
	return all
}

// unusualTexts counts the emails whose text was not seen without a fault.
func unusualTexts(r *facts.Run) (n int) {
	for _, d := range r.Arrived() {
		known := d.Form != "" && d.Content.Shape != "" && r.Texts[d.Shape] != nil
		if known && !r.Emptied(d.Email) && !slices.Contains(r.Texts[d.Shape], d.Content.Shape) {
			n++
		}
	}
	return n
}
