package evidence

import (
	"slices"
	"strings"
)

// serverWords name a server in the target of a fault that has no [Harm].
var serverWords = []struct {
	server Server
	words  []string
}{
	{Postgres, []string{"postgres"}},
	{RabbitMQ, []string{"rabbitmq"}},
	{Kafka, []string{"kafka"}},
	{MailServer, []string{"smtp server", "mail server", "mail api"}},
}

// typeFaults gives a [Harm] to each fault without one: those of earlier releases, and those of
// other programs. It reads their words as the checks of those releases did, so verdicts stay.
func (h *History) typeFaults() {
	for i := range h.Faults {
		f := &h.Faults[i]
		if f.Effect != "" {
			continue
		}
		f.Harm = Breaking(effectInWords(f), serversInWords(f.Target)...)
		for _, p := range h.Processes {
			named := f.Target != "" && strings.HasPrefix(p.Name, f.Target)
			if (named || strings.Contains(f.Target, p.Name)) && !slices.Contains(f.Processes, p.Name) {
				f.Processes = append(f.Processes, p.Name)
			}
			if named && !f.MayExcuse(OwnExit) {
				f.Harm = f.Excusing(OwnExit)
			}
		}
	}
}

func effectInWords(f *Fault) Effect {
	switch {
	case strings.HasPrefix(f.Target, "answers of "):
		return AnswerLost
	case f.Name == "postgres-killed":
		return Killed
	}
	return Mixed
}

func serversInWords(target string) (all []Server) {
	target = strings.ToLower(target)
	for _, s := range serverWords {
		if slices.ContainsFunc(s.words, func(word string) bool { return strings.Contains(target, word) }) {
			all = append(all, s.server)
		}
	}
	return all
}
