package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
)

func TestASeedDrawsOneValidFileAndAllDefectsOccur(t *testing.T) {
	path := filepath.Join(t.TempDir(), "mailproof.yaml")
	planted := map[string]bool{}
	for seed := range uint64(200) {
		s := draw(seed)
		require.Equal(t, s.file(), draw(seed).file())
		require.Equal(t, s.faults, draw(seed).faults)
		require.NoError(t, os.WriteFile(path, []byte(s.file()), 0o600))
		_, err := application.Load(path)
		require.NoError(t, err, s.file())
		require.Less(t, s.mailTimeout, s.lease)
		planted[s.defect.name] = true
	}
	for _, d := range defects {
		require.True(t, planted[d.name], d.name)
		require.NotEmpty(t, d.ids, d.name)
		require.Subset(t, judge.IDs(), d.ids)
		require.Contains(t, string(program), `"`+d.name+`"`)
	}
}

func kinds(all []mistake) []string {
	return slices.Compact(facts.Map(all, func(m mistake) string { return m.kind }))
}

func TestVerdictsAreComparedWithWhatWasPlanted(t *testing.T) {
	lossy := shop{defect: defect{faults: []string{"stopped"}, loses: true}}
	lost := result.Fault{Name: "stopped", Verdict: verify.Fail, Lost: 1}
	repeated := result.Fault{Name: "stopped", Verdict: verify.Fail, Avoidable: 1}
	undecided := result.Fault{Name: "stopped", Verdict: verify.Undecided, Lost: 1}
	require.Empty(t, checkVerdict(lossy, lost))
	require.Empty(t, checkVerdict(shop{}, undecided))
	require.Equal(t, []string{falseFail}, kinds(checkVerdict(shop{}, lost)))
	require.Equal(t, []string{miss}, kinds(checkVerdict(lossy, repeated)))
	require.Equal(t, []string{miss}, kinds(checkVerdict(lossy, undecided)))
}

func TestEachFindingMustBeTrueOfWhatWasPlanted(t *testing.T) {
	s := shop{defect: defect{faults: []string{"overlap"}, ids: []string{"two-senders"}}}
	check := func(ids ...string) []string {
		causes := facts.Map(ids, func(id string) result.Cause { return result.Cause{ID: id} })
		return kinds(checkVerdict(s, result.Fault{Name: "overlap", Verdict: verify.Fail, Avoidable: 2, Causes: causes}))
	}
	require.Empty(t, check("two-senders", "duplicate-unexplained"))
	require.Equal(t, []string{wrongID}, check("two-senders", "batch-repeated"))
	require.Equal(t, []string{wrongID}, check("lost-unexplained"))
}

// killedOnce is a true result: process 7 is killed in its attempt, and process 8 sends the email ten seconds later.
func killedOnce(t *testing.T) *comparison {
	t.Helper()
	const to, second = "ann@shop.test", int64(1e9)
	var log strings.Builder
	for _, line := range []struct {
		at    int64
		pid   int
		event string
	}{{second, 7, begun}, {11 * second, 8, begun}, {12 * second, 8, accepted}, {99 * second, 8, begun}} {
		fmt.Fprintf(&log, `{"at": %d, "pid": %d, "event": %q, "to": %q}`+"\n", line.at, line.pid, line.event, to)
	}
	path := filepath.Join(t.TempDir(), "truth.jsonl")
	require.NoError(t, os.WriteFile(path, []byte(log.String()), 0o600))
	logged, err := readTruth(path, 20*second)
	require.NoError(t, err)
	return &comparison{
		truth: logged,
		record: record.Record{
			Orders: []record.Order{{Email: to}},
			Rows:   []facts.Attempt{{Recipient: to, From: second, To: 2 * second}, {Recipient: to, From: 11 * second, To: 12 * second}},
		},
		result: result.Fault{Arrived: 1, Unavoidable: 1, Emails: []result.Mail{{
			Recipient: to, What: result.MailUnavoidable, Moments: []result.Moment{
				{Kind: result.MomentStored, Sender: "worker, connection 1"},
				{Kind: result.MomentStored, Sender: "worker (start 2), connection 2", Seconds: 10},
			},
		}}},
	}
}

func TestAResultMustAgreeWithTheLog(t *testing.T) {
	require.Empty(t, killedOnce(t).check())
	for name, falsify := range map[string]func(*result.Fault){
		"arrived":    func(f *result.Fault) { f.Arrived = 0 },
		"missing":    func(f *result.Fault) { f.Lost = 1 },
		"duplicates": func(f *result.Fault) { f.Avoidable = 1 },
		"outcome":    func(f *result.Fault) { f.Emails[0].What = result.MailNotArrived },
		"copies":     func(f *result.Fault) { f.Emails[0].Moments = nil },
		"time":       func(f *result.Fault) { f.Emails[0].Moments[1].Seconds = 5 },
		"process":    func(f *result.Fault) { f.Emails[0].Moments[1].Sender = "worker, connection 2" },
	} {
		c := killedOnce(t)
		falsify(&c.result)
		require.Equal(t, []string{disagreement}, kinds(c.check()), name)
	}
}
