// Command sdktable runs the providers' official SDKs for Python and Node against the fakes, and writes
// what they do after each fault as a table. run.sh installs them.
//
// The SDKs call their real host names, so it runs them only in a network of its own.
package main

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/apptest/application"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/harness/infra/guardian"
)

//go:embed send.py send.mjs
var scripts embed.FS

var languages = []struct{ name, interpreter, script string }{{"Python", "venv/bin/python", "send.py"}, {"Node", "node", "send.mjs"}}

// apis have a package for each of the languages. The reply to a batch has a result for each email only at some.
var apis = []struct {
	name     string
	packages [2]string
	batch    bool
}{
	{"SES v1", [2]string{"boto3", "@aws-sdk/client-ses"}, true},
	{"SES v2", [2]string{"boto3", "@aws-sdk/client-sesv2"}, true},
	{"SendGrid", [2]string{"sendgrid", "@sendgrid/mail"}, false},
	{"Twilio", [2]string{"twilio", "twilio"}, false},
	{"Mailgun", [2]string{"mailgun", "mailgun.js"}, false},
	{"Postmark", [2]string{"postmark-python", "postmark"}, true},
}

// The faults that the code looks for, by their place in the list.
const noFault, hang, partlyFailed = 0, 2, 5

// faults each strike the first request of a call.
var faults = []struct {
	name string
	rule script.Builder
}{
	noFault: {"no fault", script.On(resendapi.StageRequest, script.Accept)},
	{"lost reply", script.On(resendapi.StageStored, script.Drop)},
	hang: {"hang", script.On(resendapi.StageStored, script.Hang).For(time.Hour)},
	{"500 after storing", script.On(resendapi.StageStored, script.Reply).Code(500)},
	{"throttle", script.On(resendapi.StageRequest, script.Reply).Code(429)},
	partlyFailed: {"partly failed batch", script.On(resendapi.StageEntry, script.Reply).Code(500)},
}

// call is one use of an SDK. Its script adds Version, and Saw and Seconds if the call has ended.
type call struct {
	API, Package string
	Fault        int
	To           []string

	Version, Saw string
	Seconds      float64
	copies       []int // for each of To
}

func main() {
	guardian.MaybeRun()
	sdks := flag.String("sdks", "", "folder with venv/ and node_modules/")
	page := flag.String("page", "", "file for the table, in place of standard output")
	wait := flag.Duration("wait", 200*time.Second, "how long a call may take")
	flag.Parse()
	inside, code, err := application.Isolate()
	if inside && err == nil {
		err = run(*sdks, *page, *wait)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "sdktable:", err)
		code = 1
	}
	os.Exit(code)
}

func run(sdks, page string, wait time.Duration) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if _, err := os.Stat(filepath.Join(sdks, "node_modules")); err != nil {
		return fmt.Errorf("-sdks names no folder with the SDKs; \"make sdks\" installs them: %w", err)
	}
	var file application.File
	if file.Dir, err = filepath.Abs(sdks); err != nil {
		return err
	}
	logs, err := os.MkdirTemp("", "mailproof-sdks-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(logs)) }()
	machine, err := application.Open(ctx, file, logs, func(string, string) {})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, machine.Close(context.WithoutCancel(ctx))) }()
	system, err := machine.Start(ctx, file, "sdks", logs, 1, 1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, system.Close(context.WithoutCancel(ctx))) }()
	calls, err := measure(ctx, system, logs, wait)
	if err != nil {
		return err
	}
	if page == "" {
		_, err = fmt.Print(pageOf(calls, wait))
		return err
	}
	return os.WriteFile(page, []byte(pageOf(calls, wait)), 0o644)
}

// measure returns the calls of each language.
func measure(ctx context.Context, system *application.System, dir string, wait time.Duration) ([][]call, error) {
	calls := plan()
	var running errgroup.Group
	for i := range languages {
		running.Go(func() error { return makeCalls(ctx, system, dir, i, &calls[i], wait) })
	}
	if err := running.Wait(); err != nil {
		return nil, err
	}
	var err error
	for i := range calls {
		for j := range calls[i] {
			err = errors.Join(err, calls[i][j].count(system.Mail.Resend.Ledger()))
		}
	}
	for _, sentence := range system.Diagnosis.Unanswered() {
		err = errors.Join(err, errors.New(sentence))
	}
	return calls, err
}

// plan gives each call its own recipients.
func plan() [][]call {
	calls, n := make([][]call, len(languages)), 0
	for i := range languages {
		for _, api := range apis {
			for fault := range faults {
				c := call{API: api.name, Package: api.packages[i], Fault: fault}
				for len(c.To) < 1 || fault == partlyFailed && len(c.To) < 3 {
					n++
					c.To = append(c.To, application.File{}.CustomerVariables(n)[map[bool]string{false: "EMAIL", true: "PHONE"}[api.name == "Twilio"]])
				}
				if fault != partlyFailed || api.batch {
					calls[i] = append(calls[i], c)
				}
			}
		}
	}
	return calls
}

// struck is the recipient whom the fault meets.
func (c *call) struck() string { return c.To[len(c.To)/2] }

func makeCalls(ctx context.Context, system *application.System, dir string, language int, calls *[]call, wait time.Duration) error {
	for _, c := range *calls {
		if _, err := system.Mail.Resend.AddRule(faults[c.Fault].rule.To(c.struck()).Times(1).Rule()); err != nil {
			return err
		}
	}
	l := languages[language]
	source, err := scripts.ReadFile(l.script)
	if err != nil {
		return err
	}
	list, err := json.Marshal(*calls)
	path := filepath.Join(dir, l.script)
	if err = errors.Join(err, os.WriteFile(path, source, 0o644), os.WriteFile(path+".json", list, 0o644)); err != nil {
		return err
	}
	// Node looks for packages beside the script. The copy is thrown away with the run.
	out, err := system.Shell.Output(ctx, fmt.Sprintf("cp %q . && exec %s %s %q %.0f", path, l.interpreter, l.script, path+".json", wait.Seconds()))
	if err != nil {
		return fmt.Errorf("%s: %w", l.name, err)
	}
	return json.Unmarshal([]byte(out), calls)
}
