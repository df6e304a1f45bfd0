package verify

import (
	"cmp"
	"strconv"

	"mailproof/harness/evidence"
)

// ParamFormat is the parameter of a history that names its format. Formats 1 and 2 do not have it.
const ParamFormat = "format"

// Before3 reports a history of format 1 or 2. It is held to the limits of its own release.
func (e *Evidence) Before3() bool { return e.Meta.Params[ParamFormat] == "" }

func measuresStalls(h *evidence.History) bool {
	return h.Meta != nil && h.Meta.Params[evidence.ParamMeasuresStalls] != ""
}

// sendLimit is the sender's own limit on one attempt, or the lease where it is not
// known.
func (e *Evidence) sendLimit() int64 {
	if e.sendDeadline > 0 {
		return e.sendDeadline.Nanoseconds()
	}
	return e.Meta.Lease.Nanoseconds()
}

// policy returns the message's policy for an unknown outcome.
func (e *Evidence) policy(m *Mail) string {
	switch {
	case m.Campaign != "":
		return cmp.Or(e.Meta.Params[evidence.ParamMarketingPolicy], "at-most-once")
	case m.SMS():
		return cmp.Or(e.Meta.Params[evidence.ParamSMSPolicy], "at-most-once")
	}
	return e.Meta.Policy
}

// server says whether the provider of the message removes duplicates.
func (e *Evidence) server(m *Mail) string {
	if m.SMS() {
		return "plain"
	}
	return e.Meta.Server
}

func (e *Evidence) mayDuplicate(m *Mail) bool {
	return e.policy(m) == "at-least-once" && e.server(m) == "plain"
}

func (e *Evidence) hasBackup() bool { return e.Meta.Params[evidence.ParamBackup] == "true" }

func (e *Evidence) awaitsKafka() bool { return e.Meta.Params[evidence.ParamAwaitsKafka] != "" }

const shippedPollRecords = 500

// pollRecords is how many records a consumer takes at a time. Behind so many, it may split a producer's batch.
func (e *Evidence) pollRecords() int {
	size, _ := strconv.Atoi(e.Meta.Params[evidence.ParamKafkaBatch]) // 0 if the run has none
	return cmp.Or(size, shippedPollRecords)
}

// hasUserTemplate reports a request for which the harness has no model of the wording.
func (e *Evidence) hasUserTemplate(o *evidence.Op) bool {
	return o.Email != nil && e.Meta.UserTemplates.Has(o.Email.Template)
}

// setting returns a variable of the sending service, or "" if it has its default.
func (e *Evidence) setting(name string) string {
	prefix := "NOTIFYD_"
	if e.Meta.Params[evidence.ParamSystem] == Monolith {
		prefix = "MONOLITHD_"
	}
	if e.Final == nil {
		return ""
	}
	for _, s := range e.Final.Settings {
		if s.Name == prefix+name {
			return s.Value
		}
	}
	return ""
}
