package learn

import (
	"maps"
	"slices"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
)

// equalProcesses finds those that do the same work: they have one command, or they have taken turns with one kind of
// email in the fault-free runs, as workers do whose commands differ in an id. The first in the alphabet names the steps.
func equalProcesses(programs map[string]application.Program, l record.Learned) faults.Equal {
	equal := faults.Equal{}
	names := slices.Sorted(maps.Keys(programs))
	sent := sentByProcess(l)
	for i, name := range names {
		own := programs[name]
		first, found := facts.Find(names[:i], func(earlier string) bool {
			other := programs[earlier]
			treatedAlike := own.Kill == other.Kill && (own.Ready == "") == (other.Ready == "")
			standsIn := own.Again == other.Again && tookTurns(sent[name], sent[earlier])
			return treatedAlike && (own.SameCommand(other) || standsIn)
		})
		if found {
			equal[name] = equal.Name(first)
		}
	}
	return equal
}

// sentEmail is one of a customer in a fault-free run.
type sentEmail struct {
	run      int
	customer string
	kind     facts.Kind
}

func sentByProcess(l record.Learned) map[string][]sentEmail {
	m := facts.ModelOf(l)
	sent := map[string][]sentEmail{}
	for i, saved := range l.Runs {
		r := facts.Record(saved).Unswept()
		for _, a := range m.Arrivals(r) {
			c, _ := r.ConnectionOf(a)
			kind, _ := facts.Find(m.Kinds, func(k facts.Kind) bool { return k.Fits(facts.Shape(a.Subject)) })
			sent[c.Process] = append(sent[c.Process], sentEmail{run: i, customer: facts.RecipientOf(a), kind: kind})
		}
	}
	return sent
}

// tookTurns reports whether each of two processes has sent a customer a kind of email that the other sent only to others.
func tookTurns(one, other []sentEmail) bool {
	stoodIn := func(own, theirs []sentEmail) bool {
		return slices.ContainsFunc(own, func(e sentEmail) bool {
			return !slices.Contains(theirs, e) && slices.ContainsFunc(theirs, func(like sentEmail) bool { return like.kind == e.kind })
		})
	}
	return stoodIn(one, other) && stoodIn(other, one)
}
