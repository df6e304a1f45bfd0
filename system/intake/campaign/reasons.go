package campaign

import (
	"errors"
	"regexp"
	"slices"

	"mailproof/system/contract/address"
	"mailproof/system/delivery"
)

// reasonValues are the words of providers for why an address is on their list, as [key] writes them.
var reasonValues = map[delivery.SuppressionReason]*regexp.Regexp{
	delivery.ReasonBounced:      oneOf(`(hard|permanent)?bounce[ds]? cleaned`),
	delivery.ReasonImported:     oneOf(`imported manual(suppression)?`),
	delivery.ReasonErased:       oneOf(`erased`),
	delivery.ReasonUnsubscribed: oneOf(`(global)?unsubscribe[ds]? opt(ed)?out abgemeldet ausgetragen desabonne desinscrit dadodebaja afgemeld uitgeschreven`),
	delivery.ReasonComplained:   oneOf(`complained (spam)?complaints? spam(reports?)? junk abuse`),
}

// originColumn holds the reason in Resend's list.
var originColumn = oneOf(`origin`)

// reasonIn returns "" for a cell that is no known reason.
func reasonIn(cell string) delivery.SuppressionReason {
	k := key(cell)
	for reason, value := range reasonValues {
		if value.MatchString(k) {
			return reason
		}
	}
	return ""
}

// These columns mark the recipients with one reason, by a yes, a count or a time.
var (
	bouncedColumn    = oneOf(flagPrefix + `((hard|permanent)?bounce[ds]?|cleaned)` + flagSuffix)
	complainedColumn = oneOf(flagPrefix + `((spam)?complain(ed|ts?)|((marked|reported)(as)?)?spam(report(s|ed)?)?|abuse(reports?)?)` + flagSuffix)
)

const (
	flagPrefix = `(email)?(has|is|was|last)?`
	flagSuffix = `(flag|count|at|on|date|time)?`
)

// reasonOf returns the strongest reason that a row names, or "". A bounce beside a column such as Unsubscribed is
// the reader's own wish too, and must not be lifted with the bounces.
func reasonOf(statuses []status) delivery.SuppressionReason {
	var strongest delivery.SuppressionReason
	order := delivery.SuppressionReasons()
	hasOptedOut := false
	for _, s := range statuses {
		var reason delivery.SuppressionReason
		switch {
		case matches(reasonColumn, originColumn, statusColumn, crmStateColumn)(s.column):
			reason = reasonIn(s.cell)
		case !s.suggestsLeft():
		case matches(complainedColumn)(s.column):
			reason = delivery.ReasonComplained
		case !matches(bouncedColumn, bounceTimeColumn)(s.column):
			hasOptedOut = true
		}
		if slices.Index(order, reason) > slices.Index(order, strongest) {
			strongest = reason
		}
	}
	if strongest == delivery.ReasonBounced && hasOptedOut {
		return delivery.ReasonUnsubscribed
	}
	return strongest
}

var (
	bounceTimeColumn = oneOf(`cleantime \w*bounced\w*`)
	addressHash      = regexp.MustCompile(`^[0-9a-f]{32}$`)

	errForeignHash = errors.New(`a hash without an address counts only as "notifyd suppressions list" writes it, ` +
		`with a "reason" such as "unsubscribed", a "since" such as "2026-11-30T12:00:00Z" and no unknown member: ` +
		`the hash of another program matches no address here`)
)

// parseExported reads a line of "notifyd suppressions list". It is strict, because another program's hash may be an
// MD5 of the same length.
func parseExported(raw string) (entry delivery.Suppression, ok bool) {
	if decodeOne(raw, &entry) != nil {
		return entry, false
	}
	isComplete := addressHash.MatchString(entry.Hash) && !entry.Since.IsZero() && slices.Contains(delivery.SuppressionReasons(), entry.Reason)
	isOwnHash := entry.Address == "" || address.Hash(entry.Address) == entry.Hash
	return entry, isComplete && isOwnHash
}
