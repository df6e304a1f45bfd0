package mailpit

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"sync"

	"mailproof/fakes/script"
)

// trigger is one of Mailpit's chaos settings.
type trigger struct {
	ErrorCode   int
	Probability int // percent
}

// chaosRules are the rules that stand for the triggers.
var chaosRules = []struct {
	trigger, id string
	stage       script.Stage
	code        int // the default
}{
	{"Sender", "chaos-sender", "mail", 451},
	{"Recipient", "chaos-recipient", "rcpt", 451},
	{"Authentication", "chaos-authentication", "auth", 535},
}

// chaos remembers the codes, which a trigger also has while it is off and has no rule.
type chaos struct {
	mu    sync.Mutex
	codes [3]int // in the order of chaosRules
}

func (a *API) getChaos(w http.ResponseWriter, _ *http.Request) error {
	a.chaos.mu.Lock()
	codes, rules := a.chaos.codes, a.fake.Engine.Rules()
	a.chaos.mu.Unlock()
	triggers := map[string]trigger{}
	for i, c := range chaosRules {
		t := trigger{ErrorCode: cmp.Or(codes[i], c.code)}
		for _, r := range rules {
			if r.ID == c.id && r.Match.Probability != nil {
				t = trigger{r.Action.Code, int(math.Round(*r.Match.Probability * 100))}
			}
		}
		triggers[c.trigger] = t
	}
	return writeJSON(w, triggers)
}

func (a *API) setChaos(w http.ResponseWriter, r *http.Request) error {
	var body struct{ Sender, Recipient, Authentication trigger }
	if err := readJSON(r, &body); err != nil {
		return err
	}
	var rules []script.Rule
	var codes [3]int
	for i, t := range []trigger{body.Sender, body.Recipient, body.Authentication} {
		c := chaosRules[i]
		switch codes[i] = cmp.Or(t.ErrorCode, c.code); {
		case codes[i] < 400 || codes[i] > 599:
			return fmt.Errorf("%s: error code must be between 400 and 599", c.trigger)
		case t.Probability < 0 || t.Probability > 100:
			return fmt.Errorf("%s: probability must be between 0 and 100", c.trigger)
		case t.Probability > 0:
			rules = append(rules, script.Rule{
				ID: c.id, Match: script.Match{Probability: new(float64(t.Probability) / 100)},
				Action: script.Action{Kind: script.Reply, Stage: c.stage, Code: codes[i]},
			})
		}
	}
	if err := a.replaceChaos(rules, codes); err != nil {
		return fmt.Errorf("chaos needs SMTP; add a rule with POST /rules instead: %w", err)
	}
	return a.getChaos(w, r)
}

func (a *API) replaceChaos(rules []script.Rule, codes [3]int) error {
	a.chaos.mu.Lock()
	defer a.chaos.mu.Unlock()
	for _, c := range chaosRules {
		a.fake.Engine.Remove(c.id)
	}
	if _, err := a.fake.Engine.AddAll(rules); err != nil {
		return err
	}
	a.chaos.codes = codes
	return nil
}
