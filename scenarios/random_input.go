package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/targets"
	"mailproof/harness/verify/scenariocheck"
)

const (
	// defaultInputTime is how long random input is made unless somebody asks for longer.
	defaultInputTime = 3 * time.Minute
	// inputEvery is the pause between two random inputs.
	inputEvery   = 100 * time.Millisecond
	inputTimeout = time.Second
	// inputBookings are confirmed in a second, beside the random input.
	inputBookings = 4
)

// RandomInput makes random input from all sides for the length, default 3 minutes: requests, webhooks,
// records on both topics, messages in every queue, and odd replies of the mail server. Beside it customers
// book as usual, and each of them gets the email on time.
func RandomInput(length time.Duration) runner.Scenario {
	length = cmp.Or(length, defaultInputTime)
	return runner.Scenario{
		Name:     "random-input",
		Title:    fmt.Sprintf("random input from all sides for %s, alongside ordinary customers", length),
		Proves:   []string{"A2-12"},
		Variants: []runner.Variant{runner.AtLeastOnce(), runner.IdempotentHTTP()},
		Setup:    func(runner.Variant, uint64) runner.Setup { return randomInputSetup(length) },
		OnDemand: true,
		Expect:   length + 30*time.Second,
	}
}

func randomInputSetup(length time.Duration) runner.Setup {
	system := runner.FastSystem()
	system.ReconcileEvery = 3 * time.Second // else the mail API sends no webhooks
	return runner.Setup{
		Minimums:   evidence.Minimums{Confirmed: 300, Faults: 1},
		Checks:     append(runner.EveryEmail(), scenariocheck.GrowthBound),
		System:     system,
		Load:       runner.Load{Baseline: 20, Bookings: 400 + int(2*inputBookings*length.Seconds()), PerSecond: inputBookings, UntilFaultsEnd: true},
		FaultNames: []string{"random-input"},
		Faults:     func(env *runner.Env) []faults.Fault { return []faults.Fault{newRandomInputs(env, length)} },
		// Inputs that are answered late make the run longer.
		FaultTimeout: 2*length + runner.DefaultFaultTimeout,
	}
}

// randomInputs is the fault, and the measurement of what the services need meanwhile.
type randomInputs struct {
	*faults.Inputs
	env     *runner.Env
	r       *rand.Rand
	samples map[string][]float64 // process and metric → values in order of time
}

func newRandomInputs(env *runner.Env, length time.Duration) *randomInputs {
	i := &randomInputs{env: env, r: env.Rand("random input"), samples: map[string][]float64{}}
	type inputKind struct {
		name string
		put  func(ctx context.Context) error
	}
	inputKinds := []inputKind{
		{"requests to bookingd", func(ctx context.Context) error { return i.request(ctx, i.url("bookingd-1", "/bookings")) }},
		{"events", func(ctx context.Context) error {
			return i.record(ctx, i.env.Parts.Topics.Events, runner.BookingEvent())
		}},
		{"messages", func(ctx context.Context) error {
			return i.env.Parts.Queues.PublishMalformed(ctx, pick(i.r, runner.MalformedMessages(i.r)))
		}},
		{"requests to notifyd", func(ctx context.Context) error {
			return i.request(ctx, i.url("notifyd-1", pick(i.r, []string{"/admin/dlq", "/admin/mail", "/campaigns", "/metrics", "/readyz", "/healthz"})))
		}},
		{"mail events", func(ctx context.Context) error { return i.record(ctx, i.env.Parts.Topics.Mail, runner.MailEvent()) }},
		{"odd replies", i.oddReply},
		{"half requests", i.halfRequest},
	}
	if env.Variant.HTTP {
		inputKinds = append(inputKinds, inputKind{"webhooks", func(ctx context.Context) error { return i.request(ctx, i.env.Parts.Services.WebhookURL("notifyd-1")) }})
	}
	i.Inputs = faults.NewInputs("random-input", inputEvery, int(length/inputEvery), func(ctx context.Context, n int) (string, error) {
		if n%20 == 0 {
			i.measure(ctx)
		}
		inputKind := inputKinds[n%len(inputKinds)]
		bounded, cancel := context.WithTimeout(ctx, inputTimeout)
		defer cancel()
		if err := inputKind.put(bounded); err != nil {
			return inputKind.name + " (refused)", ctx.Err()
		}
		return inputKind.name, nil
	})
	return i
}

// text returns something that a program may not expect.
func (i *randomInputs) text() string {
	switch i.r.IntN(4) {
	case 0:
		return pick(i.r, targets.UnusualTexts())
	case 1:
		return runner.Noise(i.r, 1<<i.r.IntN(14))
	case 2:
		return string(rune(i.r.IntN(0x110000))) + "\x00\x1b[2J\r\n"
	}
	raw := make([]byte, i.r.IntN(64))
	for n := range raw {
		raw[n] = byte(i.r.Uint32())
	}
	return string(raw)
}

// record produces a malformed record in which some other members, or some bytes, are random too.
func (i *randomInputs) record(ctx context.Context, topic string, valid map[string]any) error {
	for _, field := range []string{"occurred_at", "data", i.text()} {
		if i.r.IntN(3) == 0 {
			valid[field] = i.text()
		}
	}
	body := pick(i.r, runner.MalformedRecords(i.r, valid))
	if len(body) > 0 && i.r.IntN(4) == 0 {
		body = body[:i.r.IntN(len(body))]
	}
	return i.env.Parts.Topics.ProduceRecord(ctx, topic, i.text(), body)
}

func (i *randomInputs) url(process, path string) string {
	return "http://" + i.env.Parts.Services.Addr(process) + path
}

// request makes a request that no client makes. None of them names a booking or an email of a customer.
func (i *randomInputs) request(ctx context.Context, to string) error {
	if i.r.IntN(2) == 0 {
		to += "/" + url.PathEscape(i.text()) + pick(i.r, []string{"", "/confirm", "/cancel", "/reopen", "/mails", "/replay"})
	}
	body := pick(i.r, append(runner.MalformedRecords(i.r, map[string]any{"id": i.text(), "recipient": i.text(), "key": i.text()}), i.text()))
	method := pick(i.r, []string{http.MethodPost, http.MethodPost, http.MethodGet, http.MethodDelete, http.MethodPut, "BREW"})
	req, err := http.NewRequestWithContext(ctx, method, to, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Close = true
	for _, name := range []string{"Content-Type", "Authorization", "Origin", "Svix-Id", "Svix-Timestamp", "Svix-Signature", "X-Forwarded-For"} {
		if i.r.IntN(2) == 0 {
			req.Header.Set(name, strings.Map(printable, i.text()))
		}
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // only read
	if _, err := io.Copy(io.Discard, io.LimitReader(resp.Body, 1<<20)); err != nil || resp.StatusCode >= 400 {
		return fmt.Errorf("%s: %w", resp.Status, err)
	}
	return nil
}

func printable(r rune) rune {
	if r < ' ' || r == 0x7f {
		return -1
	}
	return r
}

// halfRequest sends the beginning of a request and closes the connection seconds later. No more than 50
// are open.
func (i *randomInputs) halfRequest(ctx context.Context) error {
	process, open := pick(i.r, []string{"bookingd-1", "notifyd-1"}), time.Duration(i.r.IntN(40))*time.Second
	request := "POST /bookings HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 1000\r\n\r\n{" + i.text()
	request = request[:i.r.IntN(len(request))]
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", i.env.Parts.Services.Addr(process))
	if err != nil {
		return err
	}
	time.AfterFunc(open, func() { _ = conn.Close() })
	_, err = io.WriteString(conn, request)
	return err
}

// oddReply makes the mail server fail the next attempt with an unexpected reply, without
// storing the email. The reply stays within 512 bytes (RFC 5321 4.5.3.1.5).
func (i *randomInputs) oddReply(context.Context) error {
	action := script.Action{Kind: pick(i.r, []script.Kind{script.Reply, script.Garbage, smtp.Mismatch}), Stage: smtp.StageRcpt, Code: 400 + i.r.IntN(100), Text: fmt.Sprintf("%.100s", i.text())}
	if i.env.Variant.HTTP {
		action.Kind, action.Stage, action.Code = pick(i.r, []script.Kind{script.Reply, script.Garbage}), resendapi.StageRequest, pick(i.r, []int{500, 502, 504, 507, 508, 511})
	}
	if action.Kind != script.Reply {
		action.Code = 0
	}
	_, err := i.env.Mail.AddRule(script.Rule{Action: action, Count: 1, Match: script.Match{Nth: script.First(1)}})
	return err
}

// grows lists the metrics that could show a leak, with the growth that is tolerated.
var grows = map[string]float64{"go_goroutines": 30, "process_open_fds": 30, "go_memstats_heap_inuse_bytes": 32 << 20}

func (i *randomInputs) measure(ctx context.Context) {
	for _, p := range i.env.Target.Processes() {
		for metric := range grows {
			if v, err := i.env.Parts.Services.Counted(ctx, p.Name(), metric); err == nil && v > 0 {
				i.samples[p.Name()+" "+metric] = append(i.samples[p.Name()+" "+metric], v)
			}
		}
	}
}

// Witness also compares each metric's minimum in the first and the last third of the run. The
// minimum ignores short peaks.
func (i *randomInputs) Witness(ctx context.Context) (faults.Witness, error) {
	for name, samples := range i.samples {
		third := len(samples) / 3
		if third == 0 {
			continue
		}
		_, metric, _ := strings.Cut(name, " ")
		first, last := slices.Min(samples[:third]), slices.Min(samples[len(samples)-third:])
		if last > 1.5*first+grows[metric] {
			i.env.Findings.Breach(scenariocheck.GrowthBound, "", fmt.Sprintf("%s rose from %.0f to %.0f", name, first, last))
		}
	}
	return i.Inputs.Witness(ctx)
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }
