package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

// The oracle reads verdicts, ids, counts and records. It reads no sentence.

// Kinds of a [mistake].
const (
	falseFail    = "false FAIL"
	miss         = "miss"
	wrongID      = "wrong finding"
	disagreement = "disagreement with the log"
	notRun       = "error"
)

// mistake is one of mailproof.
type mistake struct{ kind, text string }

// checkVerdict compares the verdict and the findings of a fault with what was planted.
func checkVerdict(s shop, f result.Fault) []mistake {
	ids := facts.Map(f.Causes, func(c result.Cause) string { return c.ID })
	res := fmt.Sprintf("%s: %s %v, %d missing, %d avoidable duplicates", f.Name, f.Verdict, ids, f.Lost, f.Avoidable)
	harm := f.Avoidable
	if s.defect.loses {
		harm = f.Lost
	}
	planted := slices.Contains(s.defect.faults, f.Name) // no defect shows without a fault
	switch {
	case !planted && f.Verdict == verify.Fail:
		return []mistake{{falseFail, res}}
	case planted && (f.Verdict != verify.Fail || harm == 0):
		return []mistake{{miss, res}}
	case planted && slices.ContainsFunc(ids, s.defect.contradicts):
		return []mistake{{wrongID, res + "; planted: " + s.defect.name}}
	}
	return nil
}

// contradicts reports whether the id of a finding names another cause than the defect, or another symptom.
func (d defect) contradicts(id string) bool {
	unexplained := "duplicate-unexplained"
	if d.loses {
		unexplained = "lost-unexplained"
	}
	return id != unexplained && !slices.Contains(d.ids, id)
}

// comparison is that of one run's result with the shop's log.
type comparison struct {
	result result.Fault
	record record.Record
	truth  truth
	hasKey bool

	pidOf    map[string]int // the senders that timelines name
	mistakes []mistake
}

func (c *comparison) report(format string, values ...any) {
	c.mistakes = append(c.mistakes, mistake{disagreement, c.result.Name + ": " + fmt.Sprintf(format, values...)})
}

func (c *comparison) check() []mistake {
	c.pidOf = map[string]int{}
	c.checkCounts()
	for _, m := range c.result.Emails {
		c.checkEmail(m)
	}
	return c.mistakes
}

func (c *comparison) checkCounts() {
	var arrived, duplicates bounds
	promised := 0
	for _, o := range c.record.Orders {
		copies := c.truth.copies(o.Email, c.hasKey)
		duplicates.min += max(0, copies.min-1)
		duplicates.max += max(0, copies.max-1)
		if o.Failed == "" && !slices.Contains(c.record.Excused, o.Email) {
			promised++
			arrived.min += min(copies.min, 1)
			arrived.max += min(copies.max, 1)
		}
	}
	f := c.result
	if !arrived.allow(f.Arrived) {
		c.report("%d emails arrived; the log allows %v", f.Arrived, arrived)
	}
	if f.Lost > promised-arrived.min {
		c.report("%d emails are missing; the log has %d of %d accepted", f.Lost, arrived.min, promised)
	}
	onlyLosses := f.Name == facts.LongOutage // it does not count unavoidable duplicates
	if !duplicates.allow(f.Avoidable+f.Unavoidable) && !onlyLosses {
		c.report("%d duplicates; the log allows %v", f.Avoidable+f.Unavoidable, duplicates)
	}
}

// maxShown is the number of attempts up to which a timeline shows all.
const maxShown = 12

// checkEmail compares a timeline with the log. The record only says which attempts have reached the mail server.
func (c *comparison) checkEmail(m result.Mail) {
	copies := c.truth.copies(m.Recipient, c.hasKey)
	if m.What == result.MailNotArrived && copies.min > 0 {
		c.report("the email to %s has not arrived; the log has it accepted", m.Recipient)
	}
	shown := facts.Filter(m.Moments, func(at result.Moment) bool { return at.Kind != result.MomentEvent })
	rows := facts.Filter(c.record.Rows, func(a facts.Attempt) bool { return a.Recipient == m.Recipient && !a.Deduplicated })
	if len(rows) > maxShown {
		return
	}
	stored := facts.Filter(shown, func(at result.Moment) bool { return at.Kind == result.MomentStored })
	if !copies.allow(len(stored)) {
		c.report("the timeline of %s has %d copies; the log allows %v", m.Recipient, len(stored), copies)
	}
	if len(shown) == len(rows) { // otherwise it also shows the attempt of another email
		slices.SortStableFunc(rows, facts.ByTime)
		c.checkAttempts(m.Recipient, shown, rows)
	}
}

// slack is how much later than its sender the mail server may see something, and mailproof the end of a process.
const slack = 2 * time.Second

// checkAttempts needs a logged attempt for each that is shown: by the same process, and at the same distance from the first.
func (c *comparison) checkAttempts(recipient string, shown []result.Moment, rows []facts.Attempt) {
	var first attempt
	for i, at := range shown {
		earlier := facts.Filter(c.truth[recipient], func(a attempt) bool { return a.from <= rows[i].From })
		if len(earlier) == 0 {
			c.report("attempt %d for %s is not in the log", i+1, recipient)
			return
		}
		logged := earlier[len(earlier)-1]
		if logged.to == 0 { // its process has ended
			logged.to = max(rows[i].From, rows[i].To)
		}
		if i == 0 {
			first = logged
		}
		distance := time.Duration((at.Seconds - shown[0].Seconds) * float64(time.Second))
		if distance < facts.Since(logged.from, first.to)-slack || distance > facts.Since(logged.to, first.from)+slack {
			c.report("attempt %d for %s comes %s after the first; in the log, %s", i+1, recipient, distance, facts.Since(logged.from, first.from))
		}
		sideBySide := len(earlier) > 1 && earlier[len(earlier)-2].to > rows[i].From // either may be the one that is shown
		if !sideBySide {
			c.checkSender(at.Sender, logged.pid)
		}
	}
}

// checkSender needs one name for each process, and one process for each name.
func (c *comparison) checkSender(sender string, pid int) {
	name, _, named := strings.Cut(sender, ", connection ")
	if !named {
		return
	}
	for other, its := range c.pidOf {
		if (other == name) != (its == pid) {
			c.report("%q is process %d in the log, and %q is %d", name, pid, other, its)
		}
	}
	c.pidOf[name] = pid
}
