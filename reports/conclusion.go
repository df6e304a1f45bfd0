package reports

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/verify"
)

// Conclusion says in sentences what the run has shown. They follow its [Summary.Assertions].
func (s Summary) Conclusion() []string {
	if s.NotRun != "" {
		return []string{"No variant was run: " + s.NotRun}
	}
	var sentences []string
	if i := s.CombinedTest(); i >= 0 {
		sentences = s.combinedConclusion(i)
	} else {
		sentences = s.sumOfVariants()
	}
	if s.Search != nil && s.Search.Left {
		sentences = append(sentences, "The search is unfinished: "+s.Search.Line()+".")
	} else if s.Search != nil {
		sentences = append(sentences, "The search "+ended(s.Search.Verdict)+": "+s.Search.Line()+".")
		sentences = append(sentences, s.Search.OutcomeSentences()...)
		sentences = append(sentences, s.Search.notTried()...)
	}
	if note := s.UserTemplatesNote(); note != "" {
		sentences = append(sentences, note)
	}
	return sentences
}

// sumOfVariants is the conclusion of a run without a combined test. Its first sentence has the verdicts.
func (s Summary) sumOfVariants() (sentences []string) {
	if len(s.Scenarios) > 0 {
		sentences = append(sentences, s.verdicts("variant"))
	}
	if own, marketing := withOutcomes(s).totals(); own.Confirmed+marketing.Confirmed > 0 {
		sentences = append(sentences, s.exposure(own, marketing))
		if text := s.price(own.Plus(marketing)); text != "" {
			sentences = append(sentences, text)
		}
	}
	if log, ok := s.postfixLog(); ok {
		sentences = append(sentences, log.sentence())
	}
	if text := s.slowestTicket(); text != "" {
		sentences = append(sentences, text)
	}
	if sc := s.slowestFlood(); sc.Flood != nil && s.leadingP95() == nil {
		sentences = append(sentences, floodSentence(sc))
	}
	return sentences
}

// warnings are those of all variants, as sentences.
func (s Summary) warnings() (sentences []string) {
	for _, sc := range s.Scenarios {
		for _, text := range sc.Warnings {
			sentences = append(sentences, "Warning: "+text+".")
		}
	}
	return sentences
}

func ended(v verify.Verdict) string {
	switch v {
	case verify.Pass:
		return "passed"
	case verify.Fail:
		return "failed"
	default:
		return "ended as " + string(v)
	}
}

// verdicts counts the variants by their verdict, and calls each of them noun.
func (s Summary) verdicts(noun string) string {
	count, again := map[verify.Verdict]int{}, 0
	for _, sc := range s.Scenarios {
		if count[sc.Verdict]++; sc.First != nil && sc.Dir != "" {
			again++
		}
	}
	text := quantity(count[verify.Pass], noun, noun+"s") + " passed"
	for _, v := range []verify.Verdict{verify.Fail, verify.HarnessError, verify.Undecided, verify.Invalid, verify.SkippedRun} {
		if count[v] > 0 {
			text += fmt.Sprintf(", %d %s", count[v], ended(v))
		}
	}
	if s.Left > 0 {
		text += "; " + quantity(s.Left, "is", "are") + " left to run"
	}
	if again > 0 {
		text += fmt.Sprintf("; %d ran a second time, alone", again)
	}
	return text + "."
}

func (s Summary) exposure(own, marketing verify.Outcomes) string {
	kills, counted := 0, true
	for _, sc := range s.Scenarios {
		kills += sc.Kills
		counted = counted && sc.Outcomes.Confirmed >= sc.Counts.Confirmed
	}
	text := "Delivered: " + messages(own.Delivered, own)
	if marketing.Confirmed > 0 {
		text += ", and " + quantity(marketing.Delivered, "marketing email", "marketing emails")
	}
	replies := own.LostReplies + marketing.LostReplies
	if !counted || kills+replies == 0 {
		return text + "."
	}
	return fmt.Sprintf("%s, with %s and %s.", text, quantity(kills, "kill", "kills"), quantity(replies, "lost reply", "lost replies"))
}

// price names what the assertions allow and a customer or an operator still notices. It is empty if there is nothing.
func (s Summary) price(o verify.Outcomes) string {
	var sentences []string
	add := func(n int, one, many, rest string) {
		if n > 0 {
			sentences = append(sentences, quantity(n, one, many)+" "+rest)
		}
	}
	own, marketing := s.unknown()
	add(o.Alerted, "undelivered message waits", "undelivered messages wait", "for an operator.")
	add(o.Pending, "was", "were", "still pending.")
	add(o.Discarded, "was", "were", "discarded by the provider.")
	add(own+marketing, "is", "are", "UNKNOWN to the sender.")
	add(o.Duplicates-o.Forbidden-o.Undecided, "duplicate", "duplicates", "arrived under at-least-once, which is that policy's price.")
	add(o.Undecided, "duplicate", "duplicates", "arrived that the machine was too busy to judge.")
	return strings.Join(sentences, " ")
}

// floodLimits are the checks that limit the p95 of all tickets behind a flood.
var floodLimits = []string{"ticket-latency", "tickets-under-limit"}

func floodSentence(sc Scenario) string {
	limit := "This p95 has no limit."
	if slices.ContainsFunc(sc.Invariants, func(c Checked) bool { return slices.Contains(floodLimits, c.Name) }) {
		limit = "The limit is 5 s."
	}
	return fmt.Sprintf("Behind %s marketing emails, the delivered tickets' p95 was %s, %s. %s",
		number(sc.Flood.Waiting), p95(sc.Flood.Tickets), sc.withKills(), limit)
}

func (s Summary) slowestFlood() (slowest Scenario) {
	for _, sc := range s.Scenarios {
		if f := sc.Flood; f != nil && (slowest.Flood == nil || f.Tickets.P95 > slowest.Flood.Tickets.P95) {
			slowest = sc
		}
	}
	return slowest
}
