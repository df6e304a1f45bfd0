package verify

import (
	"slices"

	"mailproof/harness/evidence"
)

// Hits say what became of the messages that one kind of fault hit, marketing included.
type Hits struct {
	// Kill has those whose sender was killed while it had claimed them.
	Kill Outcomes `json:"kill,omitzero"`
	// LostReply has the others that the provider stored without a reply.
	LostReply Outcomes `json:"lost_reply,omitzero"`
	// Overtaking has those whose cancellation was in Kafka before their confirmation.
	Overtaking Outcomes `json:"overtaking,omitzero"`
}

func hitsOf(e *Evidence) Hits {
	killed := map[*Mail]bool{}
	for _, m := range e.Mails.All {
		killed[m] = slices.ContainsFunc(m.claims(), func(c claim) bool { return endedByKill(e.processes, c) })
	}
	isUnanswered := func(a *evidence.Attempt) bool { return a.Stored && !answered(a) }
	return Hits{
		Kill:       e.Outcomes(func(m *Mail) bool { return killed[m] }),
		LostReply:  e.Outcomes(func(m *Mail) bool { return !killed[m] && slices.ContainsFunc(m.Attempts, isUnanswered) }),
		Overtaking: e.Outcomes((*Mail).Overtaken),
	}
}

func endedByKill(processes *processLog, c claim) bool {
	isDuringClaim := func(death int64) bool { return c.At-sameInstant <= death && death <= c.end }
	return slices.ContainsFunc(processes.owners(c), func(process string) bool {
		return slices.ContainsFunc(processes.lives[process].withoutCleanExits().deaths, isDuringClaim)
	})
}
