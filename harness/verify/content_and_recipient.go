package verify

import (
	"cmp"
	"html"
	"net/url"
	"regexp"
	"strings"

	"mailproof/harness/evidence"
)

var contentAndRecipient = Check{
	Name:      "content-and-recipient",
	Statement: "An email goes to the customer who booked, and its headers, text and HTML are what that request asks for. Its row names that booking. If its template is the user's, the wording is not compared: the email has the right headers and the requested attachments, and holds no value of another customer.",
	Run: func(e *Evidence, r *Report) {
		owners := ownersOfWords(e.config, e.Mails)
		for _, m := range e.Mails.All {
			o := m.request()
			if o == nil {
				continue
			}
			usersWording := e.config.hasUserTemplate(o)
			if how := templateRefusal(e.config, m); how != "" {
				r.Find(Invalid, m.Key, "the request for the template %s was %s", o.Email.Template, how)
			}
			for _, a := range m.Attempts {
				r.Looked(1)
				switch {
				case o.Recipient != "" && a.Recipient != "" && !strings.EqualFold(trimAddress(a.Recipient), trimAddress(o.Recipient)):
					r.Breach(m.Key, "attempt %d was made to %s, the customer is %s", a.ID, a.Recipient, o.Recipient)
				case !m.sameChannel(a) && o.Email != nil:
					r.Breach(m.Key, "attempt %d went by %s, which is not the channel that was asked for", a.ID, a.Transport)
				case o.Email != nil && m.SMS():
					checkSMS(m, o.Email, a, usersWording, r)
				case o.Email != nil:
					checkWholeEmail(e.clock, e.config, m, o, a, r)
				default: // an earlier release, or a target that names only some words
					checkSubject(e.config, m, o, a, r)
					checkTexts(m, o, a, r)
				}
				if usersWording {
					checkFiles(m, o, a, r)
					checkNoForeignValue(m, o, a, owners, r)
				}
			}
			for _, row := range m.Rows {
				r.Looked(1)
				if row.Booking != "" && o.Booking != "" && row.Booking != o.Booking {
					r.Breach(m.Key, "its row names booking %s, it was asked for by booking %s", row.Booking, o.Booking)
				}
			}
		}
	},
}

// checkSMS compares the sender and, of an SMS that was kept and whose wording is known, the text.
func checkSMS(m *Mail, want *evidence.Email, a *evidence.Attempt, usersWording bool, r *Report) {
	switch from := want.Headers["From"]; {
	case a.DotAt > 0 && a.Sender != from:
		r.Breach(m.Key, "the sender of attempt %d %s", a.ID, difference(a.Sender, from))
	case !usersWording && len(a.Texts) > 0 && a.Texts[0] != want.Text:
		r.Breach(m.Key, "the text of attempt %d %s", a.ID, difference(a.Texts[0], want.Text))
	}
}

// escapedTwice finds "&amp;amp;" and "%2540", which break text and links.
var escapedTwice = regexp.MustCompile(`&amp;(?:[a-z]+|#\d+);|%25[0-9A-F]{2}`)

// checkTexts looks for what the customer booked in the plain text and in the HTML.
func checkTexts(m *Mail, o *evidence.Op, a *evidence.Attempt, r *Report) {
	words := o.Contains
	if m.Campaign != "" {
		words = []string{url.QueryEscape(m.Key)} // in the link to unsubscribe
	}
	for i, text := range a.Texts {
		if found := escapedTwice.FindString(text); found != "" {
			r.Breach(m.Key, "attempt %d contains %q: something was escaped twice", a.ID, found)
			return
		}
		for _, word := range words {
			if text == "" || !strings.Contains(html.UnescapeString(text), word) {
				r.Breach(m.Key, "the %s of attempt %d does not contain %q", []string{"plain text", "HTML"}[min(i, 1)], a.ID, word)
				return
			}
		}
	}
}

// checkSubject checks that the subject names the email's booking, if the target promises that.
// Key and recipient do not show that a customer received another customer's ticket.
func checkSubject(config *systemConfig, m *Mail, o *evidence.Op, a *evidence.Attempt, r *Report) {
	if config.Params[evidence.ParamSubject] != "booking" || a.DotAt == 0 {
		return
	}
	mark := cmp.Or(o.Booking, o.Recipient)
	if mark != "" && !strings.Contains(strings.ToLower(a.Subject), strings.ToLower(mark)) {
		r.Breach(m.Key, "the subject of attempt %d is %q, and should name %s: the email is another's", a.ID, a.Subject, mark)
	}
}
