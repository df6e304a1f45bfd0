package smtp

import (
	"cmp"
	"fmt"
	"strconv"

	"mailproof/fakes/script"
)

// refusable are the stages at which a session under [RefuseSession] gets its reply.
var refusable = []script.Stage{StageMail, StageRcpt, StageData, StageDot}

func checkLasting(a script.Action) error {
	switch {
	case a.Kind == CloseIdle && a.For == 0:
		return fmt.Errorf("action %q needs \"for\"", a.Kind)
	case a.Code != 0 && a.Code < 400:
		return fmt.Errorf("action.code %d: action %q needs an error, from 400 to 599", a.Code, a.Kind)
	}
	return checkCode(withLastingDefaults(a))
}

// withLastingDefaults fills in the parts of the reply that a rule leaves out. They are those of Postfix.
func withLastingDefaults(a script.Action) script.Action {
	detail := ".7.1" // of the enhanced code, after its class
	defaults := reply{code: 451, text: "Service unavailable - try again later"}
	if a.Kind == CloseIdle {
		detail = ".4.2"
		defaults = reply{code: 421, text: "Error: timeout exceeded"}
	}
	a.Code = cmp.Or(a.Code, defaults.code)
	a.Enhanced = cmp.Or(a.Enhanced, strconv.Itoa(a.Code/100)+detail)
	a.Text = cmp.Or(a.Text, defaults.text)
	return a
}
