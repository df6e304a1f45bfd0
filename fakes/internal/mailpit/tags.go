package mailpit

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"mailproof/fakes/internal/mailbox"
)

func (a *API) tags(w http.ResponseWriter, _ *http.Request) error {
	names, _ := mailbox.CountTags(a.Box.All())
	return writeJSON(w, names)
}

func (a *API) setTags(w http.ResponseWriter, r *http.Request) error {
	var body struct{ Tags, IDs []string }
	if err := readJSON(r, &body); err != nil {
		return err
	}
	var updates []event
	for _, m := range a.Box.Get(body.IDs...) {
		m.SetTags(body.Tags)
		updates = append(updates, event{"update", map[string]any{"ID": m.PublicID(), "Tags": m.Tags()}})
	}
	a.events.publish(updates...)
	return writeOK(w)
}

func (a *API) renameTag(w http.ResponseWriter, r *http.Request) error {
	var body struct{ Name string }
	if err := readJSON(r, &body); err != nil {
		return err
	}
	from, to := r.PathValue("tag"), mailbox.CleanTag(body.Name)
	switch {
	case to == "":
		return fmt.Errorf("invalid tag name: %s", body.Name)
	case !strings.EqualFold(from, to) && len(a.tagged(to)) > 0:
		return fmt.Errorf("tag already exists: %s", to)
	}
	return a.replaceTag(w, from, to)
}

func (a *API) deleteTag(w http.ResponseWriter, r *http.Request) error {
	return a.replaceTag(w, r.PathValue("tag"), "")
}

func (a *API) tagged(tag string) []*mailbox.Message {
	return a.Box.Search(mailbox.Query{}.And(func(m *mailbox.Message) bool { return m.HasTag(tag) }))
}

// replaceTag removes the tag if to is empty.
func (a *API) replaceTag(w http.ResponseWriter, from, to string) error {
	messages := a.tagged(from)
	if len(messages) == 0 {
		return fmt.Errorf("tag not found: %s", from)
	}
	for _, m := range messages {
		others := slices.DeleteFunc(slices.Clone(m.Tags()), func(t string) bool { return strings.EqualFold(t, from) })
		m.SetTags(append(others, to))
	}
	a.events.publish(event{Type: "prune"})
	return writeOK(w)
}
