package apptest

import (
	"errors"
	"flag"
	"fmt"
	"net/smtp"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/fixture"
	"mailproof/apptest/learn"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/infra/setup"
	"mailproof/harness/verify"
)

// The test binary is also the application that is tested.
func TestMain(m *testing.M) {
	guardian.MaybeRun()
	if kind := os.Getenv("SHOP"); kind != "" {
		if err := shop(kind, os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	_ = flag.Set("test.parallel", "8") // they wait far more than they compute
	os.Exit(m.Run())
}

// shop keeps an order as a file until its email was sent. careful does it right; forgetful deletes
// the file before it sends; clumsy deletes all files after the whole batch, and ignores SIGTERM. hasty
// takes a slow reply for a failure, and sends again later.
func shop(kind string, args []string) error {
	dir := os.Getenv("RUN_DIR")
	if args[0] == "orders" {
		n, err := strconv.Atoi(args[1])
		for i := range n {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%03d.order", i)), nil, 0o600))
		}
		return err
	}
	stop := make(chan os.Signal, 1)
	if kind == "careful" {
		signal.Notify(stop, syscall.SIGTERM)
	}
	for {
		orders, err := filepath.Glob(filepath.Join(dir, "*.order"))
		if err != nil {
			return err
		}
		if kind == "clumsy" && !slices.Contains(orders, filepath.Join(dir, "011.order")) {
			orders = nil // the workload is still writing, and a batch of one email has nothing to repeat
		}
		failed := false
		for _, order := range orders {
			if kind == "forgetful" {
				_ = os.Remove(order)
			}
			began := time.Now()
			err := confirm(order)
			switch {
			case err != nil, kind == "hasty" && time.Since(began) > 5*time.Second:
				failed = true
				_ = os.WriteFile(order, nil, 0o600)
			case kind != "clumsy":
				_ = os.Remove(order)
			}
			select {
			case <-stop:
				return nil
			case <-time.After(20 * time.Millisecond): // long enough to be killed between two emails
			}
		}
		for _, order := range orders {
			if kind == "clumsy" && !failed {
				_ = os.Remove(order)
			}
		}
		if kind == "hasty" && failed {
			time.Sleep(3 * time.Second)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func confirm(order string) error {
	name := strings.TrimSuffix(filepath.Base(order), ".order")
	to := "customer" + name + "@mail.example.com"
	text := fmt.Sprintf("To: %s\r\nSubject: Order %s\r\n\r\nThank you.\r\n", to, name)
	if err := smtp.SendMail(os.Getenv("SMTP_HOST")+":"+os.Getenv("SMTP_PORT"), nil, "shop@example.com", []string{to}, []byte(text)); err != nil {
		return err
	}
	return os.WriteFile(strings.TrimSuffix(order, "order")+"sent", nil, 0o600)
}

func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("runs a whole application: make test-long")
	}
	t.Parallel()
}

// longWithin is for tests that lose no email, and so never wait for its end.
const longWithin = time.Minute

// fileOf describes a kind of shop.
func fileOf(t *testing.T, kind string) application.File {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	return application.File{
		Dir: t.TempDir(), Env: map[string]string{"SHOP": kind},
		Processes: map[string]application.Program{"worker": {Run: "exec " + self + " worker", Again: 50 * time.Millisecond, Kill: true}},
		Workload:  self + " orders 12", Quiet: time.Second, Within: 10 * time.Second, Allow: application.Allow{Unavoidable: application.Any},
	}
}

// try tests a kind of shop with some faults.
func try(t *testing.T, kind string, faults ...string) map[string]result.Fault {
	t.Helper()
	return tryFile(t, fileOf(t, kind), faults...)
}

func config(t *testing.T, file application.File, faults ...string) Config {
	t.Helper()
	return Config{
		File: file, Dir: t.TempDir(), Seed: 7, Only: faults,
		Begin: func(string, string) {}, Progress: func(string) {}, Done: func(result.Fault) {}, Again: func(string) string { return "" },
	}
}

// tryFile tests an application that sends twelve emails.
func tryFile(t *testing.T, file application.File, faults ...string) map[string]result.Fault {
	t.Helper()
	c := config(t, file, faults...)
	res, err := Run(t.Context(), c)
	require.NoError(t, err)
	requireChecked(t, c.Dir, res)
	require.Equal(t, 12, res.Expected)
	out := map[string]result.Fault{}
	for _, f := range res.Faults {
		out[f.Name] = f
	}
	return out
}

// runsOf counts the runs whose emails the result of a fault adds up.
func runsOf(fault string) int {
	if fault == "stopped" {
		return 2
	}
	return 1
}

func TestLongNightlyCarefulApplicationPasses(t *testing.T) {
	long(t)
	for _, f := range try(t, "careful", "replies-lost", "killed-after-storing", "killed-at-random", "stopped") {
		require.Equal(t, verify.Pass, f.Verdict, "%+v", f)
		require.Equal(t, 12*runsOf(f.Name), f.Arrived)
		require.NotEmpty(t, f.Witness)
	}
}

func TestLongExpectAndPendingMayFailWhileAFaultLasts(t *testing.T) {
	long(t)
	file := fileOf(t, "careful")
	once := `case $RUN_DIR in */rejected-once/*) mkdir %s && exit 1; esac; %s`
	file.Expect, file.Pending = fmt.Sprintf(once, "expect", "seq -f customer%03g@mail.example.com 0 11"), fmt.Sprintf(once, "pending", "echo 0")
	require.Equal(t, verify.Pass, tryFile(t, file, "rejected-once")["rejected-once"].Verdict)
	require.DirExists(t, filepath.Join(file.Dir, "expect"))
	require.DirExists(t, filepath.Join(file.Dir, "pending"))
}

func TestLongOrderThatHangsOrFailsDoesNotHoldUpTheOthers(t *testing.T) {
	long(t)
	file := fileOf(t, "careful")
	file.Workload, file.Orders = "", 12
	file.Order = `case $RUN_DIR.$N in */reply-lost/*.3) exec sleep 1h;; */reply-lost/*.5) exit 22;; */reply-lost/*.7) exit 0; esac
		[ $EMAIL = customer$N@mail.example.com ] && touch $RUN_DIR/$N.order`
	f := tryFile(t, file, "reply-lost")["reply-lost"]
	require.Equal(t, "fail lost=1 unavoidable=1 failed=2", fixture.Counts(f))
	require.Equal(t, "customer7@mail.example.com", f.Emails[0].Recipient)
}

func TestLongNightlyRetryAfterFiveMinutesArrivesWithTheMovedClock(t *testing.T) {
	long(t)
	_, err := exec.LookPath("python3")
	if _, ok := setup.Faketime(); !ok || err != nil {
		t.Skip("needs python3 and libfaketime")
	}
	file, err := application.Load("cases/testdata/cases/backoff-5min")
	require.NoError(t, err)
	file.Quiet = time.Second
	res, err := Run(t.Context(), config(t, file, "rejected-once"))
	require.NoError(t, err)
	require.Equal(t, "pass delayed=20", fixture.Counts(res.Faults[0]))
}

func TestLongApplicationThatCannotWorkWithTheMovedClockIsTestedWithout(t *testing.T) {
	long(t)
	if _, ok := setup.Faketime(); !ok {
		t.Skip("needs libfaketime")
	}
	file := fileOf(t, "careful")
	file.Prepare = `[ -z "$FAKETIME_TIMESTAMP_FILE" ] && mkdir $RUN_DIR/new`
	file.Processes["cache"] = application.Program{
		Run: `[ -z "$FAKETIME_TIMESTAMP_FILE" ] || echo "libfaketime: Cannot recover from unexpected recursive calls"; exec sleep 1h`, Again: time.Second,
	}
	res, err := Run(t.Context(), config(t, file, "reply-lost"))
	require.NoError(t, err)
	require.Equal(t, verify.Pass, res.Verdict)
	require.Contains(t, res.Notes[0], "did not work with libfaketime")
}

func TestLongNightlyEmailIsLostIfTheParentForgetsTheJobOfAKilledChild(t *testing.T) {
	long(t)
	file := fileOf(t, "careful")
	worker := file.Processes["worker"]
	worker.Run = "until " + strings.TrimPrefix(worker.Run, "exec ") + "; do rm $(ls $RUN_DIR/*.order | head -n 1); done"
	file.Processes["worker"] = worker
	faults := tryFile(t, file, "killed-child", "killed-before-storing")
	require.Equal(t, 1, faults["killed-child"].Lost, "%+v", faults["killed-child"])
	require.Zero(t, faults["killed-before-storing"].Lost, "the parent was killed too")
}

func TestLongExpectThatPrintsNothingIsAnError(t *testing.T) {
	long(t)
	file := fileOf(t, "forgetful")
	file.Expect = "true"
	_, err := Run(t.Context(), config(t, file, "killed-before-storing"))
	require.ErrorIs(t, err, learn.ErrNotTestable)
	require.ErrorContains(t, err, "expect printed nothing")
}

func TestLongWorkloadThatWaitsForALostEmailIsKilled(t *testing.T) {
	long(t)
	file := fileOf(t, "forgetful")
	file.Workload += "; until [ $(ls $RUN_DIR | grep -c sent) = 12 ]; do sleep 0.1; done"
	f := tryFile(t, file, "killed-before-storing")["killed-before-storing"]
	require.Equal(t, verify.Fail, f.Verdict)
	require.Equal(t, 1, f.Lost)
	require.False(t, f.ClockMoved, "it is a Go program")
	require.Contains(t, f.Reason, "the workload had not ended")
}

func TestLongFaultAwaitsTheEmailsOfASlowWorkload(t *testing.T) {
	long(t)
	file := fileOf(t, "careful")
	file.Workload, file.Within = "sleep 6; "+file.Workload, 5*time.Second
	require.NotEmpty(t, tryFile(t, file, "killed-before-storing")["killed-before-storing"].Witness)
}

func TestStoppedApplicationDoesNotOutliveItsShell(t *testing.T) {
	t.Parallel()
	file := fileOf(t, "forgetful")
	worker := file.Processes["worker"]
	worker.Run = strings.TrimPrefix(worker.Run, "exec ") + "; true"
	file.Processes["worker"] = worker
	require.Equal(t, 1, tryFile(t, file, "stopped")["stopped"].Lost)
}

func TestLongNightlyDuplicateOfAPausedProcessIsAwaited(t *testing.T) {
	long(t)
	require.Equal(t, 1, try(t, "hasty", "paused")["paused"].Avoidable)
}

func TestLongNightlyBatchThatIsNotedAtItsEndIsSentAgainWithoutNeed(t *testing.T) {
	long(t)
	file := fileOf(t, "clumsy")
	file.Within = longWithin
	faults := tryFile(t, file, "killed-at-random", "reply-lost", "stopped")
	for _, name := range []string{"killed-at-random", "reply-lost", "stopped"} {
		require.Equal(t, verify.Fail, faults[name].Verdict, name)
		require.Positive(t, faults[name].Avoidable, name)
		require.Zero(t, faults[name].Lost, name)
	}
	require.Equal(t, 1, faults["reply-lost"].Unavoidable, "the email whose reply was lost")
}

// requireChecked requires that the saved records give the same result.
func requireChecked(t *testing.T, dir string, res result.Application) {
	t.Helper()
	again, err := Check(dir)
	require.NoError(t, err)
	require.Equal(t, res.Verdict, again.Verdict)
	require.Equal(t, res.Faults, again.Faults)
}

func TestUpdatingTheBaselineAcceptsAFindingAtARealDatabase(t *testing.T) {
	t.Parallel()
	file, err := application.Load("cases/testdata/cases/send-before-commit")
	require.NoError(t, err)
	file.Orders, file.Quiet, file.RealTime = 4, time.Second, true
	c := config(t, file, "step-fails")
	var written []record.Known
	c.UpdateBaseline = func(entries []record.Known) error { written = entries; return nil }
	res, err := Run(t.Context(), c)
	require.NoError(t, err)
	require.Equal(t, verify.Pass, res.Verdict)
	require.Len(t, written, 1)
	require.Equal(t, "sent-before-commit", written[0].ID)
	requireChecked(t, c.Dir, res)
}

func TestAFailureOfTheMachineIsNotBlamedOnTheApplication(t *testing.T) {
	c := config(t, fileOf(t, "careful"), "reply-lost")
	require.NoError(t, os.Mkdir(filepath.Join(c.Dir, "no-fault-1"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(c.Dir, "no-fault-1.1"), nil, 0o600)) // so the folder cannot be put aside
	res, err := Run(t.Context(), c)
	require.ErrorIs(t, err, application.ErrHarness)
	require.NotErrorIs(t, err, learn.ErrNotTestable)
	require.Equal(t, verify.HarnessError, res.Verdict)
}
