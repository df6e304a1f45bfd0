package verify

import "mailproof/harness/evidence"

var keyDiscipline = Check{
	Name:      "key-discipline",
	Statement: "An email keeps its key, its Message-ID and its bytes over all attempts and processes; no two emails share one.",
	IfEmpty:   EmptyPasses, // no attempt reaches the dot while a server rejects every recipient
	Run: func(e *Evidence, r *Report) {
		owners := map[string]string{} // Message-ID → key
		for _, a := range e.Mails.Strays.Attempts {
			if a.DotAt > 0 {
				r.Breach("", "attempt %d for %s carries no dedupe key", a.ID, a.Recipient)
			}
		}
		for _, m := range e.Mails.All {
			checkOneBooking(m, r)
			checkAttemptKeys(m, owners, r)
		}
	},
}

func checkOneBooking(m *Mail, r *Report) {
	booking := ""
	for _, o := range m.Ops {
		if o.Booking == "" || o.Booking == booking {
			continue
		}
		if booking != "" {
			r.Breach(m.Key, "bookings %s and %s share one key", booking, o.Booking)
			return
		}
		booking = o.Booking
	}
}

func checkAttemptKeys(m *Mail, owners map[string]string, r *Report) {
	var first, named *evidence.Attempt // with the whole email read; with a Message-ID
	for _, a := range m.Attempts {
		if a.DotAt == 0 {
			continue
		}
		r.Looked(1)
		if a.Key == "" {
			r.Breach(m.Key, "attempt %d for %s carries no dedupe key", a.ID, a.Recipient)
			continue
		}
		switch {
		case first == nil:
			first = a
			if a.MessageID == "" && a.Transport == "smtp" { // an HTTP API makes it
				r.Breach(m.Key, "attempt %d carries no Message-ID: no mail server can recognise its duplicates (OB-03)", a.ID)
			}
		case a.BodyHash != first.BodyHash:
			r.Breach(m.Key, "the bytes of attempt %d differ from those of attempt %d", a.ID, first.ID)
		}
		switch {
		case a.MessageID == "" && a.Transport != "smtp", isSMS(a):
			// An API over HTTP gives an email its id when it keeps it: an attempt that it
			// refused has none. Each copy of an SMS has its own.
		case named == nil:
			named = a
			if owner, taken := owners[a.MessageID]; a.MessageID != "" && taken {
				r.Breach(m.Key, "Message-ID %s is also that of %s", a.MessageID, owner)
			}
			owners[a.MessageID] = m.Key
		case a.MessageID != named.MessageID:
			r.Breach(m.Key, "attempt %d has Message-ID %s, attempt %d had %s", a.ID, a.MessageID, named.ID, named.MessageID)
		}
	}
}
