package verify_test

import (
	"bytes"
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func drawWorld(t *rapid.T) *world {
	mode := rapid.SampledFrom(modes).Draw(t, "policy and server")
	w := newWorld(mode[0], mode[1])
	named := lives(mode[0], mode[1])
	if rapid.Bool().Draw(t, "processes struck") {
		maps.Copy(named, affectedLives(mode[0], mode[1]))
	}
	names := slices.Sorted(maps.Keys(named))
	w.mail("always").delivered()
	for i := range rapid.IntRange(0, 12).Draw(t, "mails") {
		named[rapid.SampledFrom(names).Draw(t, "life")](w.mail(simName(i)))
		w.pass(time.Duration(rapid.IntRange(0, 3000).Draw(t, "pause ms")) * time.Millisecond)
	}
	if rapid.Bool().Draw(t, "campaign") {
		drawCampaign(t, w)
	}
	return w.rest()
}

// drawCampaign adds a campaign whose emails live as they may. One that is stopped
// is not claimed again, so the stop is the end.
func drawCampaign(t *rapid.T, w *world) {
	campaign := campaignLives()
	delete(campaign, "stopped while it was sent")
	delete(campaign, "stopped before the claim")
	names := slices.Sorted(maps.Keys(campaign))
	mails := w.campaign("spring", evidence.OpOK, "c1", "c2", "c3")
	for _, m := range mails[1:] {
		campaign[rapid.SampledFrom(names).Draw(t, "campaign life")](m)
	}
	campaignLives()[rapid.SampledFrom([]string{"delivered", "stopped while it was sent", "stopped before the claim"}).Draw(t, "end")](mails[0])
}

func TestWellBehavedRunsPass(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) { requirePass(t, drawWorld(t).evaluate()) })
}

// mutation is one lie in the evidence of a good run: what it would look like if the system had
// done one thing wrong. The faults and emails beside it must not excuse it.
type mutation struct {
	// sites are the records that it can change; apply changes one.
	sites func(w *world) []int
	apply func(w *world, site int)
	// found names the checkers of which one at least must find it.
	found []string
}

func attemptsWhere(ok func(a *evidence.Attempt, m *mail) bool) func(w *world) []int {
	return func(w *world) (sites []int) {
		for i, r := range w.records {
			if r.Attempt == nil {
				continue
			}
			for _, m := range w.mails {
				if m.booking+"@customers.test" == r.Attempt.Recipient && ok(r.Attempt, m) {
					sites = append(sites, i)
				}
			}
		}
		return sites
	}
}

func onlyCopy(w *world) []int {
	return attemptsWhere(func(a *evidence.Attempt, m *mail) bool {
		copies := 0
		for _, r := range w.records {
			if r.Attempt != nil && r.Attempt.Key == m.key && r.Attempt.Stored {
				copies++
			}
		}
		return a.Stored && copies == 1 && m.row["status"] == "SENT"
	})(w)
}

// needsItsAlert reports an email that only its alert makes visible: not delivered,
// not cancelled.
func needsItsAlert(w *world, key string) bool {
	if slices.ContainsFunc(w.records, func(r evidence.Record) bool { return r.Attempt != nil && r.Attempt.Key == key && r.Attempt.Stored }) {
		return false
	}
	return !slices.ContainsFunc(w.final.Rows, func(r evidence.MailState) bool { return r.Key == key && (r.State == "cancelled" || r.State == "sent") })
}

func mutations() map[string]mutation {
	return map[string]mutation{
		"the copy was never stored": {
			onlyCopy,
			func(w *world, i int) { w.records[i].Attempt.Stored = false },
			[]string{"nothing-lost"},
		},
		"a copy was sent once more after it was settled": {
			func(w *world) []int { // without a reply, another copy has a known cause
				return slices.DeleteFunc(onlyCopy(w), func(i int) bool { return !w.records[i].Attempt.ReplyWritten })
			},
			func(w *world, i int) {
				again := *w.records[i].Attempt
				w.attempts++
				again.ID = w.attempts
				again.From, again.DotAt, again.To = w.now+1, w.now+2, w.now+3
				w.add(evidence.Record{T: again.To, Kind: evidence.KindAttempt, Attempt: &again})
				w.pass(time.Second)
			},
			[]string{"duplicates-explained", "no-needless-send"},
		},
		"the email went to somebody else": {
			attemptsWhere(func(a *evidence.Attempt, m *mail) bool { return a.Key != "" && len(m.row) > 0 }),
			func(w *world, i int) { w.records[i].Attempt.Recipient = "eve@customers.test" },
			[]string{"content-and-recipient"},
		},

		"an alert was not raised": {
			func(w *world) (sites []int) {
				for i, a := range w.final.Alerts {
					if needsItsAlert(w, a.Key) {
						sites = append(sites, i)
					}
				}
				return sites
			},
			func(w *world, i int) { w.final.Alerts = slices.Delete(w.final.Alerts, i, i+1) },
			[]string{"nothing-lost"},
		},
		"a dead letter is missing": {
			func(w *world) (sites []int) {
				for i, letter := range w.final.DLQ {
					if needsItsAlert(w, letter.Key) {
						sites = append(sites, i)
					}
				}
				return sites
			},
			func(w *world, i int) {
				w.final.DLQ = slices.Delete(w.final.DLQ, i, i+1)
				w.final.Queues[2].Messages--
			},
			[]string{"nothing-lost"},
		},
	}
}

func TestOneLieIsFound(t *testing.T) {
	t.Parallel()
	for name, m := range mutations() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			applied := 0
			rapid.Check(t, func(t *rapid.T) {
				w := drawWorld(t)
				sites := m.sites(w)
				if len(sites) == 0 {
					t.SkipNow()
				}
				m.apply(w, rapid.SampledFrom(sites).Draw(t, "site"))
				applied++
				res := w.evaluate()
				require.NotEqual(t, verify.Pass, res.Verdict)
				require.True(t, slices.ContainsFunc(res.Findings, func(f verify.Finding) bool { return slices.Contains(m.found, f.Invariant) }),
					explain(res))
			})
			require.Positive(t, applied)
		})
	}
}

// What the recorder wrote is evaluated the same a year later.
func TestASavedHistoryIsEvaluatedTheSame(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		w := drawWorld(rt)
		if rapid.Bool().Draw(rt, "bad") {
			w.final.Queues[0].Type = "classic"
		}
		dir := t.TempDir()
		r, err := evidence.Create(filepath.Join(dir, evidence.FileName))
		require.NoError(rt, err)
		for _, rec := range w.all() {
			require.NoError(rt, r.Record(rec))
		}
		require.NoError(rt, r.Close())
		saved, err := evidence.Load(filepath.Join(dir, evidence.FileName))
		require.NoError(rt, err)
		want, err := json.Marshal(w.evaluate())
		require.NoError(rt, err)
		got, err := json.Marshal(evaluateHistory(saved))
		require.NoError(rt, err)
		require.JSONEq(rt, string(want), string(got))
	})
}

// Whatever a file holds, it is evaluated or refused, never a panic; and one with an
// unreadable line never passes.
func TestAnyHistoryIsEvaluated(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var lines []any
		for _, rec := range drawWorld(t).all() {
			var line any
			text, err := json.Marshal(rec)
			require.NoError(t, err)
			require.NoError(t, json.Unmarshal(text, &line))
			lines = append(lines, line)
		}
		for range rapid.IntRange(1, 6).Draw(t, "edits") {
			i := rapid.IntRange(0, len(lines)-1).Draw(t, "line")
			switch rapid.IntRange(0, 3).Draw(t, "edit") {
			case 0:
				lines[i] = nil // "null" is a line without a kind
			case 1:
				lines = append(lines, lines[i])
			default:
				lines[i] = spoil(t, lines[i])
			}
		}
		var file bytes.Buffer
		enc := json.NewEncoder(&file)
		for _, line := range lines {
			require.NoError(t, enc.Encode(line))
		}
		h, err := evidence.Read(&file)
		require.NoError(t, err)
		res := evaluateHistory(h)
		if len(h.Problems) > 0 {
			require.NotEqual(t, verify.Pass, res.Verdict)
		}
	})
}

func spoil(t *rapid.T, v any) any {
	switch v := v.(type) {
	case map[string]any:
		if len(v) == 0 {
			return v
		}
		key := rapid.SampledFrom(slices.Sorted(maps.Keys(v))).Draw(t, "member")
		if rapid.IntRange(0, 4).Draw(t, "drop") == 0 {
			delete(v, key)
		} else {
			v[key] = spoil(t, v[key])
		}
		return v
	case []any:
		if len(v) == 0 {
			return v
		}
		i := rapid.IntRange(0, len(v)-1).Draw(t, "element")
		v[i] = spoil(t, v[i])
		return v
	case string:
		return rapid.SampledFrom([]string{"", "SENDING", "PENDING", "DEAD", "sent", "ticket:b0000", "2026-13-01", "-1", "9e99"}).Draw(t, "text")
	case bool:
		return !v
	default:
		return rapid.SampledFrom([]any{nil, 0, -1, 1, int64(1) << 62, 0.5, "x", []any{}, map[string]any{}}).Draw(t, "value")
	}
}
