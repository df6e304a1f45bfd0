package reports

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file replaces the ids of saved evidence by words that a user knows. The ids themselves
// cannot change, because saved runs, summary.json and junit.xml hold them. No verdict depends on these words.

// CheckName is the name under which reports show a check.
func CheckName(id string) string {
	if id == "quiesced" {
		return "all-finished"
	}
	return id
}

// phaseName is the label of a phase of a run in a chart.
func phaseName(id string) string {
	return cmp.Or(map[string]string{"baseline": "no faults", "heal": "repair", "quiesce": "draining"}[id], id)
}

// stages are the moments at which a fake provider injects a fault.
var stages = map[string]string{
	"connect": "on connecting", "ehlo": "at EHLO", "starttls": "at STARTTLS", "auth": "at AUTH", "mail": "at MAIL",
	"rcpt": "at RCPT", "data": "at DATA", "body": "within the body", "dot": "at the final dot",
	"rset": "at RSET", "noop": "at NOOP", "quit": "at QUIT",
	"headers": "after the request's headers", "request": "after the request", "entry": "for one email of a batch",
	"reserved": "before the message was stored", "stored": "after the message was stored", "replied": "after the reply",
	"lifecycle": "after the message was accepted", "webhook": "of a webhook",
}

// kinds are the faults whose ids do not explain themselves.
var kinds = map[string]string{
	"drop": "connection closed", "reset": "connection reset", "hang": "no reply", "swallow": "no reply",
	"hold": "connection held", "drip": "slow reply", "cut": "reply cut off", "garbage": "invalid reply",
	"rate": "rate limit", "quota": "quota exceeded", "parallel": "concurrency limit",
}

var (
	// action matches an id such as "stored:drop" or "rcpt:451".
	action       = `\b((?:` + strings.Join(slices.Sorted(maps.Keys(stages)), "|") + `):[\w-]+)`
	actionAlone  = regexp.MustCompile(action)
	countOfRule  = regexp.MustCompile(`[\w+-]+ (\d+) \(` + action + `\)`)
	countOfKind  = regexp.MustCompile(action + ` (\d+)\b`)
	isStatusCode = regexp.MustCompile(`^\d+$`).MatchString

	countedAction  = regexp.MustCompile(`(\d+) × ` + action)
	countedActions = regexp.MustCompile(countedAction.String() + `(?:, ` + countedAction.String() + `)*`)
	// pluralOfOne matches the nouns that faults count, after a 1 that is no part of another word or number.
	pluralOfOne = regexp.MustCompile(`(^|[ (])1 ((?:dead |marketing )?email|attempt|cancellation|channel|connection|customer|input|line|` +
		`message|partition|process id|recipient|record|round|session|time|webhook)s\b( were\b)?`)
)

// plainEffect rewrites the evidence that a fault took effect. For example, "closes-after-250 30 (replied:drop)"
// becomes "30 × connection closed after the reply".
func plainEffect(text string) string {
	text = countOfRule.ReplaceAllString(text, "$1 × $2")
	text = countOfKind.ReplaceAllString(text, "$2 × $1")
	text = countedActions.ReplaceAllStringFunc(text, addUpActions)
	text = pluralOfOne.ReplaceAllStringFunc(text, inSingular)
	return actionAlone.ReplaceAllStringFunc(text, plainAction)
}

func plainAction(id string) string {
	stage, kind, _ := strings.Cut(id, ":")
	if isStatusCode(kind) {
		kind = "error " + kind
	}
	return cmp.Or(kinds[kind], kind) + " " + stages[stage]
}

// addUpActions joins the counts of rules that have the same words: "42 × rcpt:550, 35 × rcpt:550" becomes
// "77 × error 550 at RCPT".
func addUpActions(list string) string {
	var order []string
	counts := map[string]int{}
	for _, match := range countedAction.FindAllStringSubmatch(list, -1) {
		words := plainAction(match[2])
		if !slices.Contains(order, words) {
			order = append(order, words)
		}
		n, _ := strconv.Atoi(match[1]) // it has only digits
		counts[words] += n
	}
	return strings.Join(mapped(order, func(words string) string { return strconv.Itoa(counts[words]) + " × " + words }), ", ")
}

// inSingular corrects a match of pluralOfOne.
func inSingular(match string) string {
	if noun, hasVerb := strings.CutSuffix(match, "s were"); hasVerb {
		return noun + " was"
	}
	return strings.TrimSuffix(match, "s")
}

// plainEvent rewrites the fault in a line of an email's timeline. The text before it may quote an application's key.
func plainEvent(line string) string {
	const marker = " fault "
	before, fault, found := strings.Cut(line, marker)
	if !found {
		return line
	}
	return before + marker + plainEffect(fault)
}
