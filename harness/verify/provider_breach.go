package verify

// The guarantees need a mail server that follows RFC 5321 4.2.5 and keeps its idempotency keys.
// providerBreach reports each breach without failing the system. The other checks ignore those
// copies.
var providerBreach = Check{
	Name:      "provider-breach",
	Statement: "The mail server follows its protocol. Losses and duplicates that it causes by a breach are not the system's.",
	Run: func(e *Evidence, r *Report) {
		for _, m := range e.Mails.All {
			breaches, stored := 0, 0
			for _, a := range m.Attempts {
				if a.Breach {
					breaches++
				}
				if a.Stored {
					stored++
				}
			}
			r.Looked(breaches)
			switch {
			case breaches == 0:
			case stored == 0 && m.discarded():
				r.Find(Pass, m.Key, "lost by the mail server: it accepted the email and threw it away")
			case stored > len(m.Copies()) && stored > 1:
				r.Find(Pass, m.Key, "duplicated by the mail server: it kept an email that it had refused, or forgot a key that it had promised to keep")
			}
		}
	},
}
