package faults

import (
	"context"
	"fmt"
	"time"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
)

// DotDiscarded is the stage dot, after which the mail server drops the email. At dot itself it stores the email on
// release, because it has read the final dot (RFC 5321 4.2.5).
const DotDiscarded script.Stage = "dot-discarded"

// KillStages returns the stages of an SMTP session at which [KilledWhileHeld] can kill, in their order.
func KillStages() []script.Stage {
	return []script.Stage{
		smtp.StageConnect, smtp.StageEHLO, smtp.StageMail, smtp.StageRcpt, smtp.StageData, smtp.StageBody,
		smtp.StageDot, DotDiscarded, smtp.StageStored, smtp.StageReplied,
	}
}

// OnConnect reports a stage that a connection passes once. A client that keeps
// its connections reaches it only after it was started anew.
func OnConnect(stage script.Stage) bool { return stage == smtp.StageConnect || stage == smtp.StageEHLO }

// KilledWhileHeld kills the only sender once for each stage, while the mail server holds a session there, so timing does
// not matter. Then it releases the session and restarts the process. The first stage must not be [OnConnect]: such a
// hold is armed before the restart of the kill before it.
func KilledWhileHeld(server MailServer, victim Process, stages []script.Stage, pause func() time.Duration) Outage {
	k := &heldKills{server: server, victim: victim, left: stages}
	return Outage{
		Title: "kill-while-held", Target: victim.Name(), Processes: []string{victim.Name()},
		Times: len(stages), Pause: pause, Await: k.await, Inject: k.kill, Cleanup: k.cleanup,
		Summarize: func(each []Witness) string {
			byStage := map[string]int{}
			for _, w := range each {
				byStage[w.Text]++
			}
			return fmt.Sprintf("%d times a session was held when %s got SIGKILL (held at: %s)", len(each), victim.Name(), tally(byStage))
		},
	}
}

type heldKills struct {
	server MailServer
	victim Process
	left   []script.Stage // the first is that of the next kill
	armed  script.Rule    // for the next kill; zero: none yet
	hold   *script.Hold   // for the next kill; nil: none yet
}

func (k *heldKills) arm() (err error) {
	action := script.Action{Stage: k.left[0]}
	switch action.Stage {
	case smtp.StageBody:
		action.Bytes = 64 // somewhere inside the headers
	case DotDiscarded:
		action.Stage = smtp.StageDot
		action.OnRelease = script.DiscardOnRelease
	}
	k.armed, err = armHold(k.server, script.Match{}, action) // before EHLO, a session does not name its process
	return err
}

func (k *heldKills) await(ctx context.Context) error {
	if k.armed.ID == "" {
		if err := k.arm(); err != nil {
			return err
		}
	}
	hold, err := awaitHold(ctx, k.server, k.armed, k.victim.Name(), holdWait)
	k.armed = script.Rule{}
	if err == nil {
		k.hold = &hold
	}
	return err
}

// kill returns a witness whose text is the stage.
func (k *heldKills) kill(ctx context.Context) (Witness, error) {
	if ctx.Err() != nil {
		return Witness{}, ctx.Err()
	}
	stage := k.left[0]
	k.left = k.left[1:]
	hold := *k.hold
	k.hold = nil
	var dead int64
	err := killAndRestart(ctx, k.victim, func() error {
		dead = evidence.Now()
		k.server.Release(hold.ID)
		if len(k.left) > 0 && OnConnect(k.left[0]) {
			return k.arm()
		}
		return nil
	})
	if err != nil {
		return Witness{}, fmt.Errorf("held at %s: %w", stage, err)
	}
	w := Witness{Text: string(stage), Count: 1}
	if hold.Key != "" {
		w.Keys = []string{hold.Key}
	} else {
		w.Held = []evidence.Span{{From: hold.Since, To: dead}}
	}
	return w, nil
}

func (k *heldKills) cleanup(context.Context) error {
	k.server.RemoveRule(k.armed.ID)
	if k.hold != nil {
		k.server.Release(k.hold.ID)
	}
	return nil
}
