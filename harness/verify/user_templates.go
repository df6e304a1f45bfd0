package verify

import (
	"html"
	"net/http"
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// This file has what is checked of a message whose template is the user's.

// valuesOf returns all that a template can learn from a request, in lower case.
func valuesOf(o *evidence.Op) string {
	values := []string{o.Booking, o.Key, o.Recipient}
	if o.Email != nil {
		values = append(values, o.Email.Values...)
	}
	return strings.ToLower(strings.Join(values, "\n"))
}

// ownersOfWords returns a message's key for each word of its values. A word of the templates is nobody's.
func ownersOfWords(config *systemConfig, mails *MailIndex) map[string]string {
	owners := map[string]string{}
	if len(config.UserTemplates.Names) == 0 {
		return owners
	}
	for _, m := range mails.All {
		if o := m.request(); o != nil {
			for _, word := range evidence.Words(valuesOf(o)) {
				owners[word] = m.Key
			}
		}
	}
	for _, word := range config.UserTemplates.Words {
		delete(owners, word)
	}
	return owners
}

// checkNoForeignValue finds a word that can only have come from another message's request.
func checkNoForeignValue(m *Mail, o *evidence.Op, a *evidence.Attempt, owners map[string]string, r *Report) {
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
			r.Breach(m.Key, "attempt %d contains %q, which is a value of %s, and neither in its own request nor in a template", a.ID, word, owner)
			return
		}
	}
}

// checkFiles finds a requested attachment that is missing or changed. The user's system may add others.
func checkFiles(m *Mail, o *evidence.Op, a *evidence.Attempt, r *Report) {
	if len(a.Texts) == 0 {
		return
	}
	for _, sum := range o.Email.Files {
		if !slices.ContainsFunc(a.Parts, func(part string) bool { return strings.HasSuffix(part, sum) }) {
			r.Breach(m.Key, "attempt %d lacks the attachment of %s", a.ID, sum)
		}
	}
}

// templateRefusal says how the system turned down a request for the user's template, or is empty if it did not. The harness
// cannot know whether the data fit that template, so this makes a run invalid, and is no failure of the system.
// A request that the system has also accepted gets no such excuse.
func templateRefusal(config *systemConfig, m *Mail) string {
	request := m.request()
	if request == nil || !config.hasUserTemplate(request) {
		return ""
	}
	if isRefusedAfterCommit(config, m) {
		return "refused after its commit: " + m.Rows[0].LastError
	}
	wasAccepted := len(m.Attempts) > 0 || slices.ContainsFunc(m.Ops, isAcceptedOverHTTP)
	if request.Name != evidence.OpNotify || request.Terms.Way == evidence.ByCommand || wasAccepted {
		return ""
	}
	if at := slices.IndexFunc(m.Ops, isRefusedForItsContent); at >= 0 {
		return "refused: " + strings.TrimSpace(m.Ops[at].Err)
	}
	if m.Alerted(alertParked) && len(m.Rows) == 0 {
		return "parked; the alert event-parked in notifyd's log says why"
	}
	return ""
}

// isRefusedAfterCommit reports a request in SQL for the user's template that became DEAD without an attempt. monolithd
// checks such a request only when it claims it, and gives each claim back until then.
func isRefusedAfterCommit(config *systemConfig, m *Mail) bool {
	request := m.request()
	return request != nil && isSQL(request) && config.hasUserTemplate(request) && m.State() == dead && m.Rows[0].Attempts == 0 && len(m.Attempts) == 0
}

func isAcceptedOverHTTP(o *evidence.Op) bool {
	return o.Name == evidence.OpNotify && o.Terms.Way == evidence.ByHTTP && o.Outcome == evidence.OpOK
}

func isRefusedForItsContent(o *evidence.Op) bool {
	hasExpiredOnPurpose := !o.Terms.ExpiresAt.IsZero() && strings.Contains(o.Err, "expires_at")
	isMalformed := o.Code == http.StatusBadRequest && !hasExpiredOnPurpose
	return o.Name == evidence.OpNotify && (isMalformed || o.Code == http.StatusRequestEntityTooLarge)
}
