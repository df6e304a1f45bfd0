package sending

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// gapCase is the evidence of a run with one violation at the primary.
type gapCase struct {
	*world
	violation violation
}

const (
	gapAt        = 2 * time.Minute
	gapRecipient = "a0@d0.test"
)

func newGapCase(s symptom, behaviours ...behaviour) gapCase {
	w := &world{schedule: schedule{Processes: 2, Backup: true, Behaviours: behaviours}, servers: [2]*server{{}, {}}}
	w.timing = documentedTiming(w.schedule)
	v := violation{property: progress, email: &email{recipient: gapRecipient}, symptom: s, span: instant(gapAt), server: primary}
	return gapCase{w, v}
}

// gapCases has a case of each gap.
func gapCases() map[string]gapCase {
	silent := behaviour{Until: gapAt - sec, Action: hangs, Stage: atRcpt}
	afterSilence := newGapCase(lateEmail, silent)
	afterSilence.servers[primary].silences = []*silence{{span{0, gapAt}, gapRecipient, silent}}

	atLimit := newGapCase(falseAlarm, behaviour{Until: forever, Action: resets, Stage: atGreeting, MaxConnections: 1})
	atLimit.servers[primary].limitedAt = []time.Duration{gapAt - sec}

	threeFailed := newGapCase(falseAlarm)
	for range 3 {
		failed := &attempt{span: instant(gapAt - 5*sec), process: 2, email: &email{}}
		threeFailed.servers[primary].attempts = append(threeFailed.servers[primary].attempts, failed)
	}

	behindDomain := newGapCase(lateEmail,
		behaviour{Until: forever, Action: resets, Stage: atData, Only: "@d1.test"},
		behaviour{Server: backup, Until: forever, Action: replies, Stage: atDot, MaxEmails: 5, Window: sec})
	for range 40 {
		behindDomain.emails = append(behindDomain.emails, &email{recipient: "a1@d1.test", changed: gapAt + sec})
	}

	hangsForOne := behaviour{Until: forever, Action: hangs, Stage: atGreeting, Process: 2}
	heldByBroken := newGapCase(lateEmail, behaviour{Until: forever, Action: resets, Stage: atGreeting, MaxConnections: 1}, hangsForOne)
	heldByBroken.servers[primary].silences = []*silence{{span{0, gapAt + sec}, "", hangsForOne}}

	onOldConnection := func(s symptom) gapCase {
		c := newGapCase(s, refusedDials.of(2, 0, forever))
		c.backupAfter = sec
		c.servers[primary].attempts = []*attempt{{span: instant(gapAt), process: 2, accepted: true}}
		return c
	}

	blamed := newGapCase(lateEmail)
	for range 6 {
		throttled := &attempt{span: instant(gapAt - sec), cause: behaviour{MaxEmails: 1}}
		blamed.violation.email.attempts = append(blamed.violation.email.attempts, throttled)
	}

	outlasts := newGapCase(endlessRetries,
		behaviour{Until: forever, Action: replies, Stage: atRcpt, Reply: "554 5.7.1 <{to}>: Relay access denied"})
	outlasts.violation.email.mailType = contract.Marketing
	outlasts.violation.email.attempts = slices.Repeat([]*attempt{{span: instant(sec)}}, outlasts.enoughRefusals()+1)

	dialsHang := newGapCase(lateEmail)
	dialsHang.violation.server = backup
	dialsHang.backupAfter = time.Hour
	dialsHang.servers[primary].silences = []*silence{{span{0, gapAt + sec}, "", behaviour{Action: hangs, Stage: atEHLO}}}
	dialsHang.servers[primary].attempts = []*attempt{{span: span{gapAt - sec, gapAt + sec}, accepted: true}}

	olderSession := newGapCase(manyLogins)
	olderSession.servers[primary].rejectedLogins = []rejectedLogin{{at: sec}}
	olderSession.servers[primary].attempts = []*attempt{{span: span{0, gapAt - sec}, accepted: true}}

	return map[string]gapCase{
		"a late email while new connections fail":     dialsHang,
		"many logins after an older session succeeds": olderSession,
		"many logins at a provider that rejects them slowly": newGapCase(manyLogins,
			behaviour{Until: forever, Action: delays, Stage: atAuth, Delay: maxSilence}),
		"a process that reaches only the backup": newGapCase(lateEmail,
			refusedDials.of(2, 0, forever),
			behaviour{Server: backup, Until: forever, Action: resets, Stage: atRcpt}),
		"low throughput at a process that reaches only the backup": newGapCase(lowThroughput,
			refusedDials.of(2, 0, forever),
			behaviour{Server: backup, Until: forever, Action: delays, Stage: atDot, Delay: 3 * sec}),
		"a process that has only its old connections":                   onOldConnection(lateEmail),
		"low throughput at a process that has only its old connections": onOldConnection(lowThroughput),
		"a refused email outlasts its campaign":                         outlasts,
		"an email is blamed for a rate limit":                           blamed,
		"a late email after silence":                                    afterSilence,
		"a late email at a slow provider": newGapCase(lateEmail,
			behaviour{Until: forever, Action: delays, Stage: atMail, Delay: maxSilence}),
		"a throttled domain lowers the learned rate": newGapCase(lateEmail,
			behaviour{Until: forever, Action: replies, Stage: atMail, MaxEmails: 1, Window: sec},
			behaviour{Until: forever, Action: replies, Stage: atData, Only: "@d1.test", Reply: "421 4.3.0 Temporary System Problem. Try again later."}),
		"a false alarm at a limit": atLimit,
		"a false alarm after refused sessions": newGapCase(falseAlarm,
			behaviour{From: gapAt - sec, Until: gapAt - sec, Action: spoils, Stage: atMail},
			behaviour{Until: forever, Action: delays, Stage: atAuth, Delay: 3 * sec}),
		"a false alarm after three failed recipients":          threeFailed,
		"a late email behind a domain that one provider fails": behindDomain,
		"a broken process holds the permitted connections":     heldByBroken,
		"many attempts over one shared connection": newGapCase(manyAttempts,
			behaviour{Until: forever, Action: resets, Stage: atGreeting, MaxConnections: 1},
			behaviour{Until: forever, Action: replies, Stage: atRcpt, Only: gapRecipient, Reply: "421 4.7.0 Try again later"}),
	}
}

func TestAGapExplainsOnlyItsOwnSymptomServerAndTime(t *testing.T) {
	cases := gapCases()
	for _, g := range gaps {
		c, found := cases[g.name]
		require.True(t, found, "%q has no case", g.name)
		assert.Equal(t, g.name, c.gapOf(c.violation))
		for what, change := range map[string]func(*violation){
			"safety":           func(v *violation) { v.property = safety },
			"another symptom":  func(v *violation) { v.symptom = otherSymptom },
			"a much later one": func(v *violation) { v.span = instant(2 * forever) },
		} {
			v := c.violation
			change(&v)
			assert.Empty(t, c.gapOf(v), "%s: %s", g.name, what)
		}
		v := c.violation
		v.server = primary + backup - v.server
		assert.Empty(t, c.gapOf(v), "%s: the other server", g.name)
	}
}

func TestAGapNeedsEachPartOfItsCause(t *testing.T) {
	for _, c := range []struct {
		gap, without string
		change       func(*world)
	}{
		{"a process that reaches only the backup", "trouble at the backup", func(w *world) { w.Behaviours = w.Behaviours[:1] }},
		{"a process that reaches only the backup", "a way to the backup", func(w *world) { w.Behaviours[1].Process = 2 }},
		{"low throughput at a process that reaches only the backup", "a slow backup", func(w *world) { w.Behaviours[1].Delay = ms }},
		{"a late email after silence", "a client that waited", func(w *world) { w.servers[primary].silences = nil }},
		{"a late email after silence", "a fault", func(w *world) { w.servers[primary].silences[0].cause.MaxConnections = 3 }},
		{"a late email at a slow provider", "10 s", func(w *world) { w.Behaviours[0].Delay = 3 * sec }},
		{"a late email at a slow provider", "its domain", func(w *world) { w.Behaviours[0].Only = "@d1.test" }},
		{"a late email while new connections fail", "an acceptance", func(w *world) { w.servers[primary].attempts[0].accepted = false }},
		{"a late email while new connections fail", "a dial", func(w *world) { w.servers[primary].silences[0].cause.Stage = atRcpt }},
		{"a late email while new connections fail", "time left", func(w *world) { w.backupAfter = sec }},
		{"many logins after an older session succeeds", "an older one", func(w *world) { w.servers[primary].attempts[0].from = 2 * sec }},
		{"many logins at a provider that rejects them slowly", "10 s", func(w *world) { w.Behaviours[0].Delay = 3 * sec }},
		{"a throttled domain lowers the learned rate", "a limit", func(w *world) { w.Behaviours = w.Behaviours[1:] }},
		{"a throttled domain lowers the learned rate", "learning", func(w *world) { w.StatedRate[primary] = 1 }},
		{"a process that has only its old connections", "its email", func(w *world) { w.servers[primary].attempts[0].process = 1 }},
		{"a refused email outlasts its campaign", "the campaign's end", func(w *world) {
			w.servers[primary].attempts = []*attempt{{span: instant(gapAt), accepted: true, email: &email{mailType: contract.Marketing}}}
		}},
		{"a refused email outlasts its campaign", "a free refusal", func(w *world) { w.Behaviours[0].Reply = milterIsGone }},
		{"a false alarm at a limit", "a refusal", func(w *world) { w.servers[primary].limitedAt = nil }},
		{"a false alarm after refused sessions", "a slow login", func(w *world) { w.Behaviours = w.Behaviours[:1] }},
		{"a false alarm after three failed recipients", "a lull", func(w *world) {
			accepted := &attempt{span: instant(gapAt - 2*sec), process: 2, accepted: true}
			w.servers[primary].attempts = append(w.servers[primary].attempts, accepted)
		}},
		{"a false alarm after three failed recipients", "one process", func(w *world) { w.servers[primary].attempts[0].process = 1 }},
		{"a false alarm after three failed recipients", "5 s", func(w *world) { w.servers[primary].attempts[0].from += sec }},
		{"a late email behind a domain that one provider fails", "a backlog", func(w *world) { w.emails = w.emails[1:] }},
		{"a late email behind a domain that one provider fails", "a limited backup", func(w *world) { w.Behaviours = w.Behaviours[:1] }},
		{"a broken process holds the permitted connections", "all of them", func(w *world) { w.Behaviours[0].MaxConnections = 2 }},
		{"many attempts over one shared connection", "a second process", func(w *world) { w.Processes = 1 }},
		{"many attempts over one shared connection", "a 421", func(w *world) { w.Behaviours[1].Reply = milterIsGone }},
	} {
		run := gapCases()[c.gap]
		c.change(run.world)
		assert.Empty(t, run.gapOf(run.violation), "%s, without %s", c.gap, c.without)
	}
}

func TestAKnownGapHidesNoOtherViolationOfItsProperty(t *testing.T) {
	c := gapCases()["a late email after silence"]
	j := &judgement{world: c.world}
	j.add(c.violation, "known")
	require.Nil(t, j.defect())
	c.violation.span = instant(gapAt + time.Hour)
	j.add(c.violation, "new")
	require.NotNil(t, j.defect())
	require.Equal(t, "new", j.defect().text)
	require.Equal(t, []string{"a late email after silence"}, j.gapsMet())
}

func TestEachGapEndsAtItsBound(t *testing.T) {
	cases := gapCases()
	for _, g := range gaps {
		c := cases[g.name]
		c.emails = append(c.emails, c.violation.email)
		bound := g.bound(c.world, c.violation)
		require.NotZero(t, bound, g.name)
		explains := func(e extent) bool {
			c.violation.extent = e
			return c.gapOf(c.violation) == g.name
		}
		assert.True(t, explains(extent{min(bound.time, longestRun), bound.count}), "%s: at its bound", g.name)
		assert.False(t, explains(extent{time: bound.time + 1}), "%s: later", g.name)
		assert.False(t, explains(extent{count: bound.count + 1}), "%s: more", g.name)
		assert.False(t, explains(extent{time: forever}), "%s: never", g.name)
	}
}

// The planted defect is a client that waits only 10 s for a greeting, which takes 12 s.
func TestAGapDoesNotExcuseAFullStop(t *testing.T) {
	for name, c := range map[string]struct {
		emails  int
		slowFor time.Duration
		excess  string
	}{
		"for ever":                    {3, forever, "an email never arrives"},
		"for ten minutes":             {3, 10 * time.Minute, "is more than 2m30"},
		"for ever, with a long queue": {20, forever, "an email never arrives"},
	} {
		t.Run(name, func(t *testing.T) {
			s := schedule{
				Processes: 2, Policy: delivery.AtLeastOnce,
				Customers:  []group{{Name: "a", Type: contract.TicketConfirmation, Every: sec, Emails: c.emails, Domains: 3}},
				Behaviours: []behaviour{{Until: c.slowFor, Action: delays, Stage: atGreeting, Delay: 12 * sec}},
			}
			sim := newSimulation(t)
			require.Empty(t, sim.judge(s).violations)

			sim.defaults.notifyd.SendDeadline = 10 * sec
			j := sim.judge(s)
			require.NotNil(t, j.defect())
			require.Contains(t, j.defect().text, `beyond the bound of the known gap "a late email at a slow provider"`)
			require.Contains(t, j.defect().text, c.excess)
			require.GreaterOrEqual(t, j.end, min(c.slowFor, longestRun), "the run waits for the late emails")
		})
	}
}

func TestTheManualNamesEachGapWithItsBound(t *testing.T) {
	page, err := os.ReadFile("../../../docs/contributing/known-gaps.md")
	require.NoError(t, err)
	for _, g := range gaps {
		_, rest, found := strings.Cut(string(page), "\n| "+g.name+" |")
		row, _, _ := strings.Cut(rest, "\n")
		assert.True(t, found, g.name)
		assert.Regexp(t, `^ [^|]+ \| [^|]+ \|$`, row, "%s: what can happen, and the bound", g.name)
	}
}
