package scenarios

import (
	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
	"mailproof/harness/runner"
)

const responseShares = 50

// refusalsOf is the fault that answers each kind of email in its own way.
func refusalsOf(env *runner.Env, all []responses.Response) *faults.MailRules {
	refusals := &faults.MailRules{Title: "refusals", Server: env.Mail}
	for _, f := range all {
		if f.Code != 0 {
			refusals.Rules = append(refusals.Rules, f.Rule())
		}
	}
	return refusals
}
