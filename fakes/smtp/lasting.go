package smtp

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"mailproof/fakes/script"
)

// lastingFaults stay with a connection until it ends, also if their rule is used up or removed.
type lastingFaults struct {
	idle    *script.Action // of [CloseIdle]
	refusal *script.Fault  // of [RefuseSession]
}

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

// quietFor reports whether no fault can apply to an email to these recipients.
func (c *conn) quietFor(recipients ...string) bool {
	return c.lasting.refusal == nil && c.srv.engine.QuietFor(recipients...)
}

// awaitCommand sets the deadline for the next command. That of a rule is exact, unlike that of [conn.readBy].
func (c *conn) awaitCommand() {
	if c.lasting.idle == nil {
		c.extendDeadline()
		return
	}
	now := time.Now()
	c.tcp.Waiting(now)
	c.readDeadline = now.Add(c.lasting.idle.For.D())
	_ = c.tcp.SetReadDeadline(c.readDeadline)
}

// closeIdle sends the reply of [CloseIdle], which also ends an email that was begun.
func (c *conn) closeIdle() {
	if tx := c.tx(); tx != nil {
		c.endRows(tx)
	}
	c.farewell(scripted(*c.lasting.idle))
}
