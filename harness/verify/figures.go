package verify

// Figures are what the runner and the checks of a run have measured beside its verdict.
type Figures struct {
	Measured []Measurement
	// Headline is the run's main figure, as a phrase.
	Headline   string
	P95        *TicketP95
	PostfixLog *PostfixLog
	// Overtaken counts the cancellations that overtook their confirmation.
	Overtaken int
}

// Measurement is a figure that the scenario took beside its verdict.
type Measurement struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
	Note  string  `json:"note,omitempty"`
}

// TicketP95 is a latency that a check has compared with a limit. Its times are in milliseconds.
type TicketP95 struct {
	Tickets int `json:"tickets"`
	// Only says which tickets count, such as "that no fault touched". It is empty if all count that were not cancelled.
	Only  string  `json:"only,omitempty"`
	P95   float64 `json:"p95_ms"` // -1: too many tickets never arrived
	Limit float64 `json:"limit_ms"`
	// Slowest is the longest latency, and has no limit. It is -1 if a ticket never arrived, and 0 if it was not recorded.
	Slowest float64 `json:"slowest_ms,omitempty"`
}

// PostfixLog counts the emails, marketing included, of a variant in which "unknown reconcile --postfix-log" ran.
type PostfixLog struct {
	// Found emails went from UNKNOWN to SENT, and SentAgain ones got another attempt by a proof of absence.
	Found     int `json:"found"`
	SentAgain int `json:"sent_again"`
	// Unknown emails were still UNKNOWN at the end.
	Unknown int `json:"unknown"`
	// Required emails had to arrive exactly once, and ExactlyOnce of them did. Both are 0 if the policy or the
	// faults allow anything else.
	Required    int `json:"required"`
	ExactlyOnce int `json:"exactly_once"`
}
