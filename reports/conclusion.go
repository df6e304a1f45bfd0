package reports

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// Conclusion says in sentences what the run has shown. They follow its [Assertions].
func Conclusion(s summary.Run) []string {
	if s.NotRun != "" {
		return []string{"No variant was run: " + s.NotRun}
	}
	var sentences []string
	if i := CombinedTest(s); i >= 0 {
		sentences = combinedConclusion(s, i)
	} else {
		sentences = sumOfVariants(s)
	}
	if s.Search != nil {
		sentences = append(sentences, searchSentence(s.Search))
	}
	if s.Search != nil && !s.Search.Left {
		sentences = append(sentences, searchOutcomes(s.Search)...)
		sentences = append(sentences, notTried(s.Search)...)
	}
	return append(sentences, UserTemplatesNote(s)...)
}

func searchSentence(s *summary.Search) string {
	if s.Left {
		return "The search is unfinished: " + SearchLine(s) + "."
	}
	return "The search " + ended(s.Verdict) + ": " + SearchLine(s) + "."
}

// sumOfVariants is the conclusion of a run without a combined test. Its first sentence has the verdicts.
func sumOfVariants(s summary.Run) (sentences []string) {
	if len(s.Scenarios) > 0 {
		sentences = append(sentences, verdicts(s, "variant"))
	}
	if own, marketing := totals(withOutcomes(s)); own.Confirmed+marketing.Confirmed > 0 {
		sentences = append(sentences, exposure(s, own, marketing))
		if text := price(s, own.Plus(marketing)); text != "" {
			sentences = append(sentences, text)
		}
	}
	if log, ok := postfixLogTotal(s); ok {
		sentences = append(sentences, logReaderSentence(log))
	}
	if text := slowestTicket(s); text != "" {
		sentences = append(sentences, text)
	}
	if sc := slowestFlood(s); sc.Flood != nil && leadingP95(s) == nil {
		sentences = append(sentences, floodSentence(sc))
	}
	return sentences
}

// warnings are those of all variants, as sentences.
func warnings(s summary.Run) (sentences []string) {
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
func verdicts(s summary.Run, noun string) string {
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

func exposure(s summary.Run, own, marketing verify.Outcomes) string {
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
func price(s summary.Run, o verify.Outcomes) string {
	var sentences []string
	add := func(n int, one, many, rest string) {
		if n > 0 {
			sentences = append(sentences, quantity(n, one, many)+" "+rest)
		}
	}
	own, marketing := unknownTotals(s)
	add(o.Alerted, "undelivered message waits", "undelivered messages wait", "for an operator.")
	add(o.Pending, "was", "were", "still pending.")
	add(o.Discarded, "was", "were", "discarded by the provider.")
	add(own+marketing, "is", "are", "UNKNOWN to the sender.")
	add(provoked(o), "duplicate", "duplicates", "arrived under at-least-once, which is that policy's price.")
	add(o.Undecided, "duplicate", "duplicates", "arrived that the machine was too busy to judge.")
	return strings.Join(sentences, " ")
}

// floodLimits are the checks that limit the p95 of all tickets behind a flood.
var floodLimits = []string{"ticket-latency", "tickets-under-limit"}

func floodSentence(sc summary.Scenario) string {
	limit := "This p95 has no limit."
	if slices.ContainsFunc(sc.Invariants, func(c verify.Checked) bool { return slices.Contains(floodLimits, c.Name) }) {
		limit = "The limit is 5 s."
	}
	return fmt.Sprintf("Behind %s marketing emails, the delivered tickets' p95 was %s, %s. %s",
		number(sc.Flood.Waiting), p95(sc.Flood.Tickets), withKills(sc), limit)
}

func slowestFlood(s summary.Run) (slowest summary.Scenario) {
	for _, sc := range s.Scenarios {
		if f := sc.Flood; f != nil && (slowest.Flood == nil || f.Tickets.P95 > slowest.Flood.Tickets.P95) {
			slowest = sc
		}
	}
	return slowest
}
