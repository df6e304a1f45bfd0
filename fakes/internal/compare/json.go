package compare

import (
	"encoding/json"
	"io"
)

type mailJSON struct {
	Name      string   `json:"name"`
	Copies    int      `json:"copies"`
	Attempts  int      `json:"attempts"`
	Replies   []string `json:"replies"`
	Breach    bool     `json:"breach,omitempty"`
	Avoidable bool     `json:"avoidable,omitempty"`
	Why       string   `json:"why"`
}

// WriteJSON prints the whole report for programs.
func (r Report) WriteJSON(w io.Writer) error {
	list := func(mails []Mail) []mailJSON {
		out := []mailJSON{}
		for _, m := range mails {
			out = append(out, mailJSON{m.Name, m.Copies, len(m.Attempts), append([]string{}, m.Replies...), m.Breach, m.Avoidable, m.Why})
		}
		return out
	}
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false) // Message-IDs stay readable
	return enc.Encode(struct {
		By         By         `json:"by"`
		Expected   int        `json:"expected"`
		Once       int        `json:"once"`
		Lost       []mailJSON `json:"lost"`
		Duplicated []mailJSON `json:"duplicated"`
		Unexpected []mailJSON `json:"unexpected"`
		Avoidable  int        `json:"avoidable"`
		Breaches   int        `json:"provider_breaches"`
		Attempts   int        `json:"attempts"`
		Silent     int        `json:"silent"`
		Needless   int        `json:"needless"`
		Running    int        `json:"running,omitempty"`
	}{r.By, r.Expected, r.Once, list(r.Lost), list(r.Duplicated), list(r.Unexpected), r.Avoidable, r.Breaches, r.Attempts, r.Silent, r.Needless, len(r.Running)})
}
