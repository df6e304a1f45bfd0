// Package people does what marketers, operators and the authors of other services do by hand: they hand
// in lists, requests and settings, right and wrong, and run the commands of the runbooks.
//
// What each of them must lead to is taken from the manual. This package shares no code with the system,
// so a defect there is not expected here. The emails that must follow go into the history as requests, where
// every check reads them. An answer is an [evidence.OpCommand].
package people

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
	"mailproof/harness/targets"
	"mailproof/internal/sleep"
)

// Person does one thing after the other.
type Person struct {
	Desk targets.Desk
	// ID is part of the person's keys, campaigns and addresses.
	ID     string
	Rand   *rand.Rand
	Record func(evidence.Record)
	Ledger func() []ledger.Attempt
	// Book lets n customers of a domain book. Their addresses begin with ID.
	Book func(ctx context.Context, n int, domain string)

	answers int
	gaveUp  bool
}

// Answers is how many answers were compared with the manual.
func (p *Person) Answers() int { return p.answers }

const (
	// patience is how long a person repeats what ends with an error: a fault may have stopped a server.
	patience  = 25 * time.Second
	callLimit = 10 * time.Second
	pause     = 50 * time.Millisecond
)

// answer is that of a command or of a request.
type answer struct {
	done   bool // exit code 0, or 2xx
	status int  // 0 for a command
	text   string
	// sure is set if no server had a part in it.
	sure bool
}

// final is false if a repetition may get another answer. The exit code of a command does not tell a
// refusal from an outage.
func (a answer) final() bool {
	return a.done || a.sure || a.status >= http.StatusBadRequest && a.status < http.StatusInternalServerError
}

// has reports whether the answer has all these words. Those of JSON count as they are read.
func (a answer) has(words ...string) bool {
	text := strings.ReplaceAll(a.text, `\"`, `"`)
	return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(text, w) })
}

// decode reads the JSON with which the answer begins.
func (a answer) decode(into any) bool {
	return json.NewDecoder(strings.NewReader(a.text)).Decode(into) == nil
}

// step is one command or request.
type step struct {
	what string
	do   func(context.Context) answer
}

// wish is what the manual says about an answer.
type wish struct {
	text string
	met  func(answer) bool
}

func done(words ...string) wish {
	return wish{fmt.Sprintf("success with %q", words), func(a answer) bool { return a.done && a.has(words...) }}
}

// refused has the status 0 for a command.
func refused(status int, words ...string) wish {
	return wish{fmt.Sprintf("a refusal (%d) with %q", status, words), func(a answer) bool { return !a.done && a.status == status && a.has(words...) }}
}

func (w wish) or(other wish) wish {
	return wish{w.text + ", or " + other.text, func(a answer) bool { return w.met(a) || other.met(a) }}
}

// expect repeats a step until its answer is the right one, or final. effects are what the step asks for
// or withdraws. They are acknowledged by the right answer, and may have happened after any other.
func (p *Person) expect(ctx context.Context, s step, want wish, effects ...evidence.Op) (a answer, right bool) {
	if p.gaveUp {
		return a, false
	}
	o := evidence.Op{Name: evidence.OpCommand, Key: "person:" + p.ID, Outcome: evidence.OpOK}
	for end := time.Now().Add(patience); ; {
		bounded, cancel := context.WithTimeout(ctx, callLimit)
		o.Call, a = evidence.Now(), s.do(bounded)
		o.Intended, o.Return, right = o.Call, evidence.Now(), want.met(a)
		cancel()
		for _, e := range effects {
			if e.Intended, e.Call, e.Return, e.Outcome = o.Call, o.Call, o.Return, evidence.OpUnknown; right {
				e.Outcome = evidence.OpOK
			}
			p.Record(e.Record())
		}
		if right || a.final() || time.Now().After(end) {
			break
		}
		if !sleep.For(ctx, pause) {
			return a, false
		}
	}
	if p.answers++; !right {
		o.Outcome, o.Err = evidence.OpFail, fmt.Sprintf("%s: the manual says %s; the response was (%d) %.400q", s.what, want.text, a.status, a.text)
		if p.gaveUp = !a.final(); p.gaveUp {
			o.Outcome = evidence.OpUnknown
		}
	}
	p.Record(o.Record())
	return a, right
}

// command is one of the service that sends.
func (p *Person) command(args ...string) step { return commandAt(p.Desk, args...) }

func commandAt(desk targets.Desk, args ...string) step {
	return step{strings.Join(args, " "), func(ctx context.Context) answer {
		out, err := desk.Command(ctx, nil, args...)
		if err != nil {
			return answer{text: string(out) + err.Error()}
		}
		return answer{done: true, text: string(out)}
	}}
}

// withFile writes a file, and runs the command whose last argument it is.
func (p *Person) withFile(content []byte, args ...string) step {
	return step{fmt.Sprintf("%s FILE, where FILE is %.600q", strings.Join(args, " "), content), func(ctx context.Context) answer {
		folder, err := p.Desk.Folder(map[string]string{"file": string(content)})
		if err != nil {
			return answer{text: err.Error()}
		}
		return p.command(append(slices.Clone(args), folder+"/file")...).do(ctx)
	}}
}

// request sends bytes as they are, and any other body as JSON.
func (p *Person) request(method, path string, body any) step {
	raw, isRaw := body.([]byte)
	var err error
	if !isRaw && body != nil {
		raw, err = json.Marshal(body)
	}
	return step{fmt.Sprintf("%s %.300s with %.600q", method, path, raw), func(ctx context.Context) answer {
		status, said, callErr := p.Desk.Call(ctx, method, path, raw)
		if err := errors.Join(err, callErr); err != nil {
			return answer{text: err.Error()}
		}
		return answer{done: status < http.StatusMultipleChoices, status: status, text: string(said)}
	}}
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// sometimes is true once in n times.
func sometimes(r *rand.Rand, n int) bool { return r.IntN(n) == 0 }
