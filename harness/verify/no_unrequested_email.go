package verify

import "mailproof/harness/evidence"

var noUnrequestedEmail = rule{
	name:      "no-unrequested-email",
	statement: "Every delivered email was requested. A request that definitely failed causes no email.",
	check: func(e *Evidence, r *report) {
		if n := len(e.Strays.storedAll()); n > 0 {
			r.breach("", "%d copies were kept of emails that carry no key, of recipients who expect none or several", n)
		}
		e.mails(func(m *Mail) {
			stored := len(m.storedAll())
			r.looked(1)
			if stored == 0 {
				return
			}
			switch m.Asked() {
			case "":
				r.breach(m.Key, "%d copies were kept of an email that nobody asked for", stored)
			case evidence.OpFail:
				r.breach(m.Key, "%d copies were kept of an email whose request definitely failed", stored)
			}
		})
	},
}
