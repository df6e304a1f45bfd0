package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"mailproof/internal/apptest/content"
	"mailproof/internal/apptest/facts"
)

const (
	buildAnew = "Build the whole message anew for each attempt. A stream or a file that the first attempt has read is empty in the second."
	keepFiles = "Delete a file only after the mail server has accepted its email, and open it anew for each attempt: a stream can be read once. " +
		"If the file cannot be read, fail the attempt."
	keepValues = "Store what the email needs before it is queued, and keep it until the mail server has accepted the email. " +
		"If a value cannot be loaded, fail the attempt."
)

// essentials are the slots that each of some samples has filled.
type essentials struct {
	samples []*message
	slots   []content.Slot
}

func essentialsOf(samples []*message) *essentials {
	e, tried := &essentials{samples: samples}, map[content.Slot]bool{}
	for _, s := range samples {
		for _, p := range s.parts {
			if tried[p.Slot] || content.Blank(p.Value) || p.Type == content.InEnvelope || p.Type == content.InFileName {
				continue
			}
			if tried[p.Slot] = true; e.all(func(o *message) bool { return o.fills(p.Slot) || slices.ContainsFunc(o.blanks(p.Slot), credential) }) {
				e.slots = append(e.slots, p.Slot)
			}
		}
	}
	return e
}

func (e *essentials) all(has func(*message) bool) bool {
	return len(e.samples) > 1 && !slices.ContainsFunc(e.samples, func(s *message) bool { return !has(s) })
}

func (s *message) fills(slot content.Slot) bool {
	return slices.ContainsFunc(s.parts, func(p content.Part) bool { return slot.Covers(p.Slot) && !content.Blank(p.Value) })
}

func (s *message) blanks(slot content.Slot) (blank []content.Part) {
	for _, p := range s.parts {
		if slot == p.Slot && content.Blank(p.Value) {
			blank = append(blank, p)
		}
	}
	return blank
}

// damage says what a message lacks; the zero cause if nothing.
func (t *template) damage(s *message) cause {
	e := cmp.Or(t.wordings[s.wording()], t.always)
	// After a fail-over, each provider builds the text in its own way.
	usualWay := slices.ContainsFunc(t.samples, func(o *message) bool { return o.row.Transport == s.row.Transport })
	if what := t.damagedBody(e, s); what != "" && usualWay {
		return cause{id: emptyText, title: "Emails arrive with an empty or truncated text", detail: what, advice: buildAnew}
	}
	for _, slot := range e.slots {
		switch blank := s.blanks(slot); {
		case slot.Type == content.InFile:
			if c := e.damagedFile(s, slot); c.id != "" {
				return c
			}
		case slot.Type == content.InText:
			if len(blank) > 0 && usualWay && (!s.fills(slot) || e.all(func(o *message) bool { return o.blanks(slot) == nil })) && t.newWords(s) == 0 {
				return because(missingValue, fmt.Sprintf("it has %s in %q, where this email otherwise has a value", cmp.Or(blank[0].Value, "nothing"), slot.Name), keepValues)
			}
		case len(blank) > 0 && (!s.fills(slot) || e.all(func(o *message) bool { return o.blanks(slot) == nil })):
			return because(missingValue, showPart(blank[0])+" lacks a value that it otherwise has", keepValues)
		case !s.fills(slot) && !s.MoreLinks && !technical.MatchString(slot.Name):
			link := strings.TrimSpace("link " + strings.Replace(slot.Name, "/?", "?", 1))
			return because(missingValue, "it has no "+link+"; without a fault, this email always has one", keepValues)
		}
	}
	for _, p := range s.parts { // in place of a value that is the same in all samples
		if p.Type == content.InText && p.Value != "" && content.Blank(p.Value) && !t.seen[p.Value] && usualWay && !technical.MatchString(p.Label) {
			return because(missingValue, "it says "+showPart(p)+"; without a fault, this email never does", keepValues)
		}
	}
	return cause{}
}

func (t *template) damagedBody(e *essentials, s *message) string {
	const always = "; without a fault, it never is"
	for i, name := range []string{"text", "HTML"} {
		body := func(o *message) string { return [...]string{o.Text, o.HTML}[i] }
		if !e.all(func(o *message) bool { return len(body(o)) > len(body(s)) }) {
			continue
		}
		if body(s) == "" {
			return "its " + name + " body is empty" + always
		}
		skeleton := func(o *message) []string {
			return slices.DeleteFunc(strings.Fields(body(o)), func(w string) bool { return !t.words[w] })
		}
		own := skeleton(s)
		if len(own) > 1 && t.newWords(s) <= 1 && e.all(func(o *message) bool { // the cut may be inside a word
			whole := skeleton(o)
			return len(setOf(whole))-len(setOf(own)) >= facts.Several && (slices.Equal(own, whole[:min(len(own), len(whole))]) || slices.Equal(own, whole[max(0, len(whole)-len(own)):]))
		}) && !strings.HasSuffix(body(s), content.Any) {
			return "its " + name + " body is truncated" + always
		}
	}
	if !s.Closed && t.newWords(s) <= 1 && e.all(func(o *message) bool { return o.Closed }) {
		return "its HTML body is truncated" + always
	}
	return ""
}

// files are those of a slot, the largest first.
func (s *message) files(slot content.Slot) []content.File {
	files := slices.DeleteFunc(slices.Clone(s.Files), func(f content.File) bool { return f.Slot() != slot })
	slices.SortStableFunc(files, func(a, b content.File) int { return b.Size - a.Size })
	return files
}

func (e *essentials) damagedFile(s *message, slot content.Slot) cause {
	own := s.files(slot)
	var counts []int
	var usual [][]content.File
	for _, o := range e.samples {
		files := o.files(slot)
		usual, counts = append(usual, files), append(counts, len(files))
	}
	slices.Sort(counts)
	counts = slices.Compact(counts)
	lacks := func(format string, values ...any) cause {
		return because(missingFile, fmt.Sprintf(format, values...), keepFiles)
	}
	if len(own) == 0 {
		return lacks("it has no %s attachment; without a fault, this email always has one", slot.Name)
	}
	if len(own) < counts[0] && len(counts) == 1 {
		return lacks("it has %d of the %d %s attachments that this email always has without a fault", len(own), counts[0], slot.Name)
	}
	for i, f := range own {
		name, sizes, whole := cmp.Or(f.Name, f.Type), []int(nil), true
		for _, files := range usual {
			like := files[min(i, len(files)-1)]
			sizes, whole = append(sizes, like.Size), whole && like.Whole
		}
		least, most := slices.Min(sizes), slices.Max(sizes)
		switch {
		case f.Size == 0 && most > 0 && (least > 0 || !strings.HasPrefix(f.Type, "text/")): // a list may have no lines
			return lacks("the attachment %s is empty; otherwise it has up to %d bytes", name, most)
		case i < counts[0] && len(own) <= slices.Max(counts) && !f.Whole && (whole || f.Size < least-max(2*(most-least), least/10, 16)):
			return lacks("the attachment %s is truncated or damaged: it has %d bytes, and %d or more without a fault", name, f.Size, least)
		case slices.Contains(own[:i], f) && (len(own) > slices.Max(counts) && len(counts) == 1 || len(counts) >= 2*facts.Several):
			return because(repeatedFile, "it has the attachment "+name+" more than once", "Build a new message for each attempt. One that is used again keeps its attachments.")
		}
	}
	return cause{}
}
