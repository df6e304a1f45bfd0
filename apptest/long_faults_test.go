package apptest

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/fixture"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/fakes/ledger"
	"mailproof/harness/verify"
)

// tryQueue runs testdata/queue/app.py with one fault, which lasts for length at most if it is a long one.
func tryQueue(t *testing.T, trait, fault string, length, within time.Duration) (result.Fault, record.Record) {
	t.Helper()
	app, err := filepath.Abs("testdata/queue/app.py")
	require.NoError(t, err)
	run := "exec python3 -S " + app
	c := config(t, application.File{
		Dir: t.TempDir(), Env: map[string]string{"TRAIT": trait}, Services: []string{application.Redis},
		Processes: map[string]application.Program{"worker": {Run: run + " work", Again: 50 * time.Millisecond, Kill: true}},
		Order:     run + " order", Orders: 6, Cancel: run + " cancel", FailedOrderIsVoid: true,
		Quiet: time.Second, Grace: time.Second, Within: within, WithinWritten: true, Allow: application.Allow{Unavoidable: application.Any},
	}, fault)
	c.LongFault = length
	if fault == faults.StepReplyLost || fault == faults.StepFails {
		c.Step = "order: Redis EXEC jobs"
	}
	res, err := Run(t.Context(), c)
	require.NoError(t, err)
	requireChecked(t, c.Dir, res)
	saved, err := record.ReadRecord(c.Dir, fault)
	require.NoError(t, err)
	return res.Faults[0], saved
}

func TestLongARetryIsTestedAfterALongOutage(t *testing.T) {
	long(t)
	f, saved := tryQueue(t, "", faults.ServiceLongOutage, time.Second, longWithin)
	require.Equal(t, verify.Pass, f.Verdict, "%+v", f)
	rejected := facts.Filter(saved.Rows, func(a ledger.Attempt) bool { return a.Code == 451 })
	require.Equal(t, []string{saved.RetryProbe.Customer}, facts.Map(rejected, facts.RecipientOf))
}

func TestLongNightlyASenderThatWasDownMissesACancellation(t *testing.T) {
	long(t)
	f, _ := tryQueue(t, "forgets-cancellations", "cancelled-while-down", 0, longWithin)
	require.Equal(t, "fail unexpected=1", fixture.Counts(f))
}

func TestLongNightlyASenderThatWasDownReadsTheCancellation(t *testing.T) {
	long(t)
	f, _ := tryQueue(t, "", "cancelled-while-down", 0, longWithin)
	require.Equal(t, "pass", fixture.Counts(f))
}

func TestLongNightlyADeadRetryThreadIsFound(t *testing.T) {
	long(t)
	f, _ := tryQueue(t, "retry-thread-dies", faults.ServiceLongOutage, 2*time.Second, 15*time.Second)
	require.Equal(t, verify.Fail, f.Verdict, "%+v", f)
	require.Equal(t, "retries-stop", f.Causes[0].ID)
}

func TestLongNightlyAPipelineLosesAllRepliesAndThenOnlyTheLast(t *testing.T) {
	long(t)
	f, saved := tryQueue(t, "", faults.StepReplyLost, 0, longWithin)
	require.Equal(t, "pass unavoidable=1 failed=1", fixture.Counts(f), "%+v", saved.Breaks)
}

// A Redis that is still loading its data after an outage also answers EXEC with an error.
func TestLongNightlyAnOrderFailsWhenItsTransactionDoes(t *testing.T) {
	long(t)
	f, _ := tryQueue(t, "", faults.StepFails, 0, longWithin)
	require.Equal(t, "pass failed=1", fixture.Counts(f), "%+v", f)
}

func TestLongAHeldReplyIsDeliveredWhenItsSenderWritesAgain(t *testing.T) {
	long(t)
	f, _ := tryQueue(t, "writes", "reply-held", 0, longWithin)
	require.Contains(t, f.Witness, "wrote again")
	require.Equal(t, "pass", fixture.Counts(f))
}

func TestLongNightlyAHeldReplyEndsInEachOtherWay(t *testing.T) {
	long(t)
	for trait, c := range map[string]struct {
		length  time.Duration
		witness string
	}{
		"closes":   {0, "closed"},
		"abandons": {0, "tried again"},
		"waits":    {2 * time.Second, "not seen to give up"},
	} {
		t.Run(trait, func(t *testing.T) {
			t.Parallel()
			f, _ := tryQueue(t, trait, "reply-held", c.length, longWithin)
			require.Contains(t, f.Witness, c.witness)
			require.Equal(t, 6, f.Arrived)
		})
	}
}
