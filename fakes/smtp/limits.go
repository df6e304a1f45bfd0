package smtp

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/script"
)

// The providers that [Limits.Like] knows.
const (
	SES       = "ses"
	Gmail     = "gmail"
	Office365 = "office365"
)

// The ids of the rules that [Limits] adds. RuleConnections names the refusals of
// [Options.MaxConnections] in the sessions.
const (
	RuleRate        = "rate-limit"
	RuleParallel    = "max-parallel"
	RuleQuota       = "daily-quota"
	RuleConnections = "max-connections"
)

// NoLimit switches off one limit of a provider.
const NoLimit = -1

// Limits are those of an account at a provider. The zero value has none. A number that is 0 is
// the provider's.
type Limits struct {
	// Like is the provider whose numbers, replies and stages are played: [SES], [Gmail],
	// [Office365], or "" for none.
	Like string
	// Rate is in emails a second.
	Rate int
	// Parallel is how many connections may send an email at the same time. Idle ones do not count.
	Parallel int
	// DailyQuota is in recipients within any 24 hours. [Server.Advance] lets them pass.
	DailyQuota int
}

// provider has the reply to each of its limits. A Limit of 0 is one that it does not publish.
type provider struct {
	name                  string
	rate, parallel, quota Action
}

// usualLimits are the replies for a limit that a user sets and the provider does not document.
var usualLimits = provider{
	rate:     Action{Stage: StageMail},
	parallel: Action{Stage: StageDot},
	quota:    Action{Stage: StageData},
}

// providers: docs/fakes/smtp-server.md has the source of each number, reply and stage.
var providers = []provider{
	{
		name:  SES,
		rate:  Action{Limit: 14, Stage: StageDot, Code: 454, Enhanced: script.NoEnhancedCode, Text: "Throttling failure: Maximum sending rate exceeded"},
		quota: Action{Limit: 50_000, Stage: StageDot, Code: 454, Enhanced: script.NoEnhancedCode, Text: "Throttling failure: Daily message quota exceeded"},
	},
	{
		name:  Gmail,
		quota: Action{Limit: 2_000, Stage: StageData, Code: 550, Enhanced: "5.4.5", Text: "Daily user sending quota exceeded. - gsmtp"},
	},
	{
		name:     Office365,
		parallel: Action{Limit: 3, Stage: StageDot, Code: 432, Enhanced: "4.3.2", Text: "Concurrent connections limit exceeded."},
		quota:    Action{Limit: 10_000, Stage: StageDot, Code: 554, Enhanced: "5.2.0", Text: "STOREDRV.Submission.Exception:SubmissionQuotaExceededException"},
	},
}

// Providers lists the values of [Limits.Like].
func Providers() []string {
	var names []string
	for _, p := range providers {
		names = append(names, p.name)
	}
	return names
}

// Rules returns the limits as rules, which can also be added to a server that runs.
func (l Limits) Rules() ([]Rule, error) {
	var p provider
	if i := slices.Index(Providers(), strings.ToLower(l.Like)); i >= 0 {
		p = providers[i]
	} else if l.Like != "" {
		return nil, fmt.Errorf("no provider is called %q; there are %s", l.Like, strings.Join(Providers(), ", "))
	}
	var rules []Rule
	add := func(id string, kind script.Kind, window time.Duration, limit int, own, usual Action) {
		a := own
		if a.Stage == "" {
			a = usual
		}
		a.Kind, a.For, a.Limit = kind, script.Duration(window), cmp.Or(limit, own.Limit)
		if a.Limit > 0 {
			rules = append(rules, Rule{ID: id, Action: a})
		}
	}
	// The rate is last, because it does not give back what a later rule refuses.
	add(RuleQuota, Quota, 24*time.Hour, l.DailyQuota, p.quota, usualLimits.quota)
	add(RuleParallel, Parallel, 0, l.Parallel, p.parallel, usualLimits.parallel)
	add(RuleRate, Rate, time.Second, l.Rate, p.rate, usualLimits.rate)
	return rules, nil
}

// DescribeLimit says in one line what a rule of [Limits.Rules] allows, and how it refuses.
func DescribeLimit(r Rule) string {
	unit := map[script.Kind]string{Rate: "emails a second", Parallel: "emails at a time", Quota: "recipients in 24 hours"}
	return fmt.Sprintf("%d %s, then at stage %s: %s", r.Action.Limit, unit[r.Action.Kind], r.Action.Stage, scripted(r.Action).line())
}
