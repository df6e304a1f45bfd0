package verify

import "strings"

var logsNameNobody = Check{
	Name:      "logs-name-nobody",
	Statement: "No log of the system holds the email address of a recipient, or the content of an email (M6-18).",
	Run: func(e *Evidence, r *Report) {
		if e.Final.Logs == nil {
			r.skip("no logs were recorded")
			return
		}
		for _, log := range e.Final.Logs {
			r.Looked(log.Lines)
			for _, line := range log.Content {
				r.Breach("", "the log of %s holds the content of an email: %s", log.Process, strings.TrimSpace(line))
			}
			for _, line := range log.Addresses {
				r.Breach("", "the log of %s holds a recipient's address: %s", log.Process, strings.TrimSpace(line))
			}
		}
	},
}
