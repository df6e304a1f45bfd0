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
	e.mails(func(m *Mail) {
		killed[m] = slices.ContainsFunc(e.claims(m), func(c claim) bool { return endedByKill(e, c) })
	})
	isUnanswered := func(a *evidence.Attempt) bool { return a.Stored && !answered(a) }
	return Hits{
		Kill:       e.Outcomes(func(m *Mail) bool { return killed[m] }),
		LostReply:  e.Outcomes(func(m *Mail) bool { return !killed[m] && slices.ContainsFunc(m.Attempts, isUnanswered) }),
		Overtaking: e.Outcomes((*Mail).Overtaken),
	}
}

func endedByKill(e *Evidence, c claim) bool {
	isDuringClaim := func(death int64) bool { return c.At-sameInstant <= death && death <= c.end }
	return slices.ContainsFunc(e.owners(c), func(process string) bool {
		return slices.ContainsFunc(e.lives[process].withoutCleanExits().deaths, isDuringClaim)
	})
}
