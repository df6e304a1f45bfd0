package verify

import "mailproof/harness/evidence"

var noUnrequestedEmail = Check{
	Name:      "no-unrequested-email",
	Statement: "Every delivered email was requested. A request that definitely failed causes no email.",
	Run: func(e *Evidence, r *Report) {
		if n := len(e.Mails.Strays.storedAll()); n > 0 {
			r.Breach("", "%d copies were kept of emails that carry no key, of recipients who expect none or several", n)
		}
		for _, m := range e.Mails.All {
			stored := len(m.storedAll())
			r.Looked(1)
			if stored == 0 {
				continue
			}
			switch m.Asked() {
			case "":
				r.Breach(m.Key, "%d copies were kept of an email that nobody asked for", stored)
			case evidence.OpFail:
				r.Breach(m.Key, "%d copies were kept of an email whose request definitely failed", stored)
			}
		}
	},
}
