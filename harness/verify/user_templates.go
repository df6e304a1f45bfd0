package verify

import (
	"html"
	"net/http"
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// This file has what content-and-recipient checks of a message whose template is the user's.

// hasUserTemplate reports a request for which the harness has no model of the wording.
func (e *Evidence) hasUserTemplate(o *evidence.Op) bool {
	return o.Email != nil && e.Meta.UserTemplates.Has(o.Email.Template)
}

// valuesOf returns all that a template can learn from a request, in lower case.
func valuesOf(o *evidence.Op) string {
	values := []string{o.Booking, o.Key, o.Recipient}
	if o.Email != nil {
		values = append(values, o.Email.Values...)
	}
	return strings.ToLower(strings.Join(values, "\n"))
}

// ownersOfWords returns a message's key for each word of its values. A word of the templates is nobody's.
func (e *Evidence) ownersOfWords() map[string]string {
	owners := map[string]string{}
	if len(e.Meta.UserTemplates.Names) == 0 {
		return owners
	}
	e.mails(func(m *Mail) {
		if o := m.request(); o != nil {
			for _, word := range evidence.Words(valuesOf(o)) {
				owners[word] = m.Key
			}
		}
	})
	for _, word := range e.Meta.UserTemplates.Words {
		delete(owners, word)
	}
	return owners
}

// checkNoForeignValue finds a word that can only have come from another message's request.
func checkNoForeignValue(m *Mail, o *evidence.Op, a *evidence.Attempt, owners map[string]string, r *report) {
	shown := a.Subject
	for i, text := range a.Texts {
		if isHTML := i == 1; isHTML {
			text = html.UnescapeString(text)
		}
		shown += "\n" + text
	}
	// A template may show a part of a value. A campaign's unsubscribe link is in a header too.
	own := valuesOf(o) + "\n" + strings.ToLower(o.Email.Headers["List-Unsubscribe"])
	for _, word := range evidence.Words(shown) {
		if owner := owners[word]; owner != "" && !strings.Contains(own, word) {
			r.breach(m.Key, "attempt %d contains %q, which is a value of %s, and neither in its own request nor in a template", a.ID, word, owner)
			return
		}
	}
}

// checkFiles finds a requested attachment that is missing or changed. The user's system may add others.
func checkFiles(m *Mail, o *evidence.Op, a *evidence.Attempt, r *report) {
	if len(a.Texts) == 0 {
		return
	}
	for _, sum := range o.Email.Files {
		if !slices.ContainsFunc(a.Parts, func(part string) bool { return strings.HasSuffix(part, sum) }) {
			r.breach(m.Key, "attempt %d lacks the attachment of %s", a.ID, sum)
		}
	}
}

// checkAccepted makes a run invalid in which the system refused the user's request, as it does for a missing field.
func checkAccepted(m *Mail, o *evidence.Op, r *report) {
	expiredOnPurpose := !o.Terms.ExpiresAt.IsZero() && o.Code == http.StatusBadRequest && strings.Contains(o.Err, "expires_at")
	switch {
	case o.Name != evidence.OpNotify || o.Terms.Way == evidence.ByCommand || expiredOnPurpose:
	case o.Code == http.StatusBadRequest || o.Code == http.StatusRequestEntityTooLarge:
		r.find(Invalid, m.Key, "the request for the template %s was refused: %s", o.Email.Template, o.Err)
	case m.Alerted(alertParked) && len(m.Rows) == 0:
		r.find(Invalid, m.Key, "the request for the template %s was parked; ask for it without kafka to see why", o.Email.Template)
	}
}
