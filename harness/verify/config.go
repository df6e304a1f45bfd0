package verify

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"mailproof/harness/evidence"
)

// systemConfig is how the system under test was set up. Its Meta is empty if the history has none.
type systemConfig struct {
	*evidence.Meta
	variables []evidence.Setting // that the harness gave the services

	sendDeadline  time.Duration // 0: not known
	replyDeadline time.Duration // 0: part of sendDeadline
	staleAfter    time.Duration // 0: not known
	drain         time.Duration // how long a process may take to stop; 0: not known
	sweepGrace    time.Duration // 0: not known
	ticketGrace   time.Duration // the sweeper's in every lane but marketing; 0: sweepGrace
}

func newSystemConfig(meta *evidence.Meta, final *evidence.Final) *systemConfig {
	if meta == nil {
		meta = &evidence.Meta{}
	}
	duration := func(param string) time.Duration {
		d, _ := time.ParseDuration(meta.Params[param]) // well-formed-history reports a malformed value
		return d
	}
	config := &systemConfig{
		Meta:          meta,
		sendDeadline:  duration(evidence.ParamSendDeadline),
		replyDeadline: duration(evidence.ParamReplyDeadline),
		staleAfter:    duration(evidence.ParamStaleAfter),
		drain:         duration(evidence.ParamDrain),
		sweepGrace:    duration(evidence.ParamSweepGrace),
		ticketGrace:   duration(evidence.ParamTicketSweepGrace),
	}
	if final != nil {
		config.variables = final.Settings
	}
	return config
}

// ParamFormat is the parameter of a history that names its format. Formats 1 and 2 do not have it.
const ParamFormat = "format"

// isBeforeFormat3 reports a history of format 1 or 2. It is held to the limits of its own release.
func (config *systemConfig) isBeforeFormat3() bool { return config.Params[ParamFormat] == "" }

// measuresStalls reports a run that recorded when the machine stood still. Saved runs of earlier releases did not.
func (config *systemConfig) measuresStalls() bool {
	return config.Params[evidence.ParamMeasuresStalls] != ""
}

// statesSweepGrace is false for the saved runs of earlier releases, in which any fault explains a recovery.
func (config *systemConfig) statesSweepGrace() bool { return config.sweepGrace != 0 }

// sendLimit is the sender's own limit on one attempt, or the lease where it is not
// known.
func (config *systemConfig) sendLimit() int64 {
	if config.sendDeadline > 0 {
		return config.sendDeadline.Nanoseconds()
	}
	return config.Lease.Nanoseconds()
}

// policy returns the message's policy for an unknown outcome.
func (config *systemConfig) policy(m *Mail) string {
	switch {
	case m.Campaign != "":
		return cmp.Or(config.Params[evidence.ParamMarketingPolicy], "at-most-once")
	case m.SMS():
		return cmp.Or(config.Params[evidence.ParamSMSPolicy], "at-most-once")
	}
	return config.Policy
}

// server says whether the provider of the message removes duplicates.
func (config *systemConfig) server(m *Mail) string {
	if m.SMS() {
		return "plain"
	}
	return config.Server
}

func (config *systemConfig) mayDuplicate(m *Mail) bool {
	return config.policy(m) == "at-least-once" && config.server(m) == "plain"
}

func (config *systemConfig) hasBackup() bool { return config.Params[evidence.ParamBackup] == "true" }

func (config *systemConfig) awaitsKafka() bool { return config.Params[evidence.ParamAwaitsKafka] != "" }

const shippedPollRecords = 500

// pollRecords is how many records a consumer takes at a time. Behind so many, it may split a producer's batch.
func (config *systemConfig) pollRecords() int {
	size, _ := strconv.Atoi(config.Params[evidence.ParamKafkaBatch]) // 0 if the run has none
	return cmp.Or(size, shippedPollRecords)
}

// hasUserTemplate reports a request for which the harness has no model of the wording.
func (config *systemConfig) hasUserTemplate(o *evidence.Op) bool {
	return o.Email != nil && config.UserTemplates.Has(o.Email.Template)
}

// variable returns a variable of the sending service, or "" if it has its default.
func (config *systemConfig) variable(name string) string {
	prefix := "NOTIFYD_"
	if config.Params[evidence.ParamSystem] == Monolith {
		prefix = "MONOLITHD_"
	}
	for _, s := range config.variables {
		if s.Name == prefix+name {
			return s.Value
		}
	}
	return ""
}

// constant returns a duration that the harness has lowered in the build with crash points, or else the shipped one.
func (config *systemConfig) constant(name string, shipped time.Duration) time.Duration {
	for _, s := range config.variables {
		if s.Name != "FAILPOINTS" {
			continue
		}
		for entry := range strings.SplitSeq(s.Value, ";") {
			if value, ok := strings.CutPrefix(entry, name+"=set:"); ok {
				lowered, _ := time.ParseDuration(value) // the services would not have started with a malformed one
				return lowered
			}
		}
	}
	return shipped
}
