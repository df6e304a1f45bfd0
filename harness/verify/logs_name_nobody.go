package verify

import "strings"

var logsNameNobody = rule{
	name:      "logs-name-nobody",
	statement: "No log of the system holds the email address of a recipient, or the content of an email (M6-18).",
	check: func(e *Evidence, r *report) {
		if e.Final.Logs == nil {
			r.skip("no logs were recorded")
			return
		}
		for _, log := range e.Final.Logs {
			r.looked(log.Lines)
			for _, line := range log.Content {
				r.breach("", "the log of %s holds the content of an email: %s", log.Process, strings.TrimSpace(line))
			}
			for _, line := range log.Addresses {
				r.breach("", "the log of %s holds a recipient's address: %s", log.Process, strings.TrimSpace(line))
			}
		}
	},
}
