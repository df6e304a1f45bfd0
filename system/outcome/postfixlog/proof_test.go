package postfixlog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/outcome/postfixlog/logtail"
)

// sentList is in the order in which its emails became SENT.
type sentList []email

func (l sentList) first(matches func(email) bool) (*email, error) {
	if i := slices.IndexFunc(l, matches); i >= 0 {
		return &l[i], nil
	}
	return nil, nil
}

func (l sentList) lastBefore(_ context.Context, at time.Time) (*email, error) {
	backward := slices.Clone(l)
	slices.Reverse(backward)
	return backward.first(func(e email) bool { return e.queueID != "" && e.changed.Before(at) })
}

func (l sentList) firstClaimedAfter(_ context.Context, at time.Time) (*email, error) {
	return l.first(func(e email) bool { return e.queueID != "" && e.firstClaimed.After(at) })
}

func (l sentList) firstMatch(_ context.Context, within period, matches func(email) bool) (*email, error) {
	return l.first(func(e email) bool { return within.contains(e.changed) && matches(e) })
}

func (l sentList) firstMatchAround(_ context.Context, _ time.Time, matches func(email) bool) (*email, error) {
	return l.first(matches)
}

func referenceOf(key string) string { return strings.Repeat("s", 24) + "." + key }

// emailOf returns the email of a request.
func emailOf(key string, claimed, changed int64) email {
	return email{
		key: key, recipient: key + "@example.test", reference: referenceOf(key), isRequest: true,
		created: time.Unix(claimed, 0), firstClaimed: time.Unix(claimed, 0), changed: time.Unix(changed, 0),
		clock: clocks{database: time.Now(), before: time.Now(), after: time.Now()},
	}
}

func (e email) queuedAs(id string) email {
	e.queueID = id
	return e
}

const retention = 8 * day

// verdict is "accepted", "absent" or a doubt.
func verdict(t require.TestingT, p *prover, e email) string {
	found, doubt, err := p.acceptance(context.Background(), e)
	require.NoError(t, err)
	if found != nil {
		return "accepted"
	}
	if doubt != "" {
		return doubt
	}
	doubt, err = p.doubt(context.Background(), e)
	require.NoError(t, err)
	if doubt == "" {
		return "absent"
	}
	return doubt
}

var usualPrefix = prefixAt(time.Now())

func prefixAt(at time.Time) string { return at.UTC().Format(time.Stamp) + " mx postfix/" }

const (
	restart    = "master[5]: daemon started -- version 3.7.11, configuration /etc/postfix"
	connect    = "smtpd[1]: connect from app[10.0.0.1]"
	lostInData = "smtpd[1]: lost connection after DATA (1785 bytes) from app[10.0.0.1]"
)

func client(id string) string { return "smtpd[1]: " + id + ": client=app[10.0.0.1]" }

func messageID(id, reference string) string {
	return "cleanup[2]: " + id + ": message-id=<" + reference + "@shop.test>"
}

func qmgr(id string) string {
	return "qmgr[3]: " + id + ": from=<shop@shop.test>, size=1408, nrcpt=1 (queue active)"
}

func lostAfter(command string) string {
	return "smtpd[1]: lost connection after " + command + " from app[10.0.0.1]"
}

func disconnect(counts string) string {
	return "smtpd[1]: disconnect from app[10.0.0.1] ehlo=1 " + counts + " commands=9"
}

func acceptedSession(id, reference string) []string {
	return []string{connect, client(id), messageID(id, reference), qmgr(id), disconnect("mail=1 rcpt=1 data=1 quit=1")}
}

func abortedSession(id string) []string {
	return []string{connect, client(id), lostInData, disconnect("mail=1 rcpt=1 data=0/1")}
}

func windowOf(prefix string, lines ...[]string) *window {
	return newWindow(windowSize).with(prefix, lines...)
}

func (w *window) with(prefix string, lines ...[]string) *window {
	for _, text := range slices.Concat(lines...) {
		w.add(logtail.Line{Text: prefix + text})
	}
	return w
}

var (
	ours       = emailOf("ours", 10, 20)
	neighbours = sentList{emailOf("earlier", 1, 2).queuedAs("E1"), emailOf("later", 30, 31).queuedAs("F1")}
	earlier    = acceptedSession("E1", referenceOf("earlier"))
	later      = acceptedSession("F1", referenceOf("later"))
)

func TestWhatTheLinesOfAnAttemptProve(t *testing.T) {
	ourID, otherID := messageID("A1", ours.reference), messageID("B1", referenceOf("other"))
	begun := []string{connect, client("A1"), ourID}
	then := func(lines ...string) []string { return slices.Concat(begun, lines) }
	one, none := disconnect("mail=1 rcpt=1 data=1"), disconnect("mail=1 rcpt=1 data=0/1")
	const (
		unproved    = "does not prove how"
		anonymous   = "may be this email"
		badRcpt     = "smtpd[1]: NOQUEUE: reject: RCPT from app[10.0.0.1]: 550 5.1.1 unknown"
		deliveredTo = "smtp[4]: C1: to=<%s>, relay=none, status=deferred"
		discard     = "smtpd[1]: %s: discard: RCPT from app[10.0.0.1]: <x>: Recipient address triggers DISCARD action; from=<a@b> to=<%s> proto=ESMTP helo=<app>"
	)
	for name, c := range map[string]struct {
		lines []string
		want  string
	}{
		"qmgr has it":                        {then(qmgr("A1")), "accepted"},
		"the counts come before qmgr":        {then(one), "accepted"},
		"it is on hold":                      {then("cleanup[2]: A1: hold: header Subject: x", one), "accepted"},
		"a warning is no rejection":          {then("smtpd[1]: A1: reject_warning: END-OF-MESSAGE from app[10.0.0.1]: 450", one), "accepted"},
		"the next recipient is rejected":     {then(badRcpt, lostAfter("RCPT"), disconnect("mail=2 rcpt=1/2 data=1")), "accepted"},
		"the next DATA is refused":           {then(badRcpt, lostAfter("DATA"), disconnect("mail=2 rcpt=1/2 data=1/2")), "accepted"},
		"the next email is aborted":          {then(client("B1"), lostInData, disconnect("mail=2 rcpt=2 data=1/2")), "accepted"},
		"a probe went first":                 {[]string{connect, client("B1"), client("A1"), ourID, disconnect("mail=2 rcpt=2 data=1 rset=1")}, "accepted"},
		"its queue id was used before":       {slices.Concat(abortedSession("A1"), then(one)), "accepted"},
		"it never connected":                 {nil, "absent"},
		"it is aborted":                      {abortedSession("A1"), "absent"},
		"it is aborted after its header":     {then(lostInData, none), "absent"},
		"its header follows the disconnect":  {append(abortedSession("A1"), ourID), "absent"},
		"it is aborted before DATA":          {[]string{connect, client("A1"), lostAfter("RCPT"), disconnect("mail=1 rcpt=1")}, "absent"},
		"Postfix 3.10 cancels it":            {then("cleanup[2]: A1: removed (canceled)"), "absent"},
		"a milter defers it at the dot":      {then("cleanup[2]: A1: milter-reject: END-OF-MESSAGE from app[10.0.0.1]: 4.7.1 later", none), "absent"},
		"a policy rejects it at the dot":     {then("smtpd[1]: A1: reject: END-OF-MESSAGE from app[10.0.0.1]: 554 no", none), "absent"},
		"its queue id is used again":         {slices.Concat(then(lostInData, none), acceptedSession("A1", "other")), "absent"},
		"another is still being sent":        {[]string{connect, client("B1"), otherID}, "absent"},
		"an old email is tried again":        {[]string{qmgr("C1"), fmt.Sprintf(deliveredTo, "old@example.test")}, "absent"},
		"its signature is forged":            {acceptedSession("A1", strings.Repeat("f", 24)+".ours"), "absent"},
		"a client quotes a line":             {then(lostInData, none, "smtpd[5]: warning: non-SMTP command from x[10.0.0.2]: "+usualPrefix+qmgr("A1")), "absent"},
		"qmgr accounts for the others":       {[]string{connect, badRcpt, client("B1"), otherID, qmgr("B1"), client("A1"), lostAfter("RCPT"), disconnect("mail=3 rcpt=2/3 data=1/2")}, "absent"},
		"only its Message-ID is there":       {begun, unproved},
		"the 250 could not be written":       {then(none), unproved},
		"the 250 timed out":                  {then("smtpd[1]: timeout after END-OF-MESSAGE from app[10.0.0.1]", none), unproved},
		"the next 250 could not be written":  {then(client("B1"), otherID, qmgr("B1"), disconnect("mail=2 rcpt=2 data=1/2")), unproved},
		"its connect is missing":             {[]string{client("A1"), ourID, one}, unproved},
		"the aborted one's lines are gone":   {then(lostInData, disconnect("mail=2 rcpt=2 data=1/2")), unproved},
		"its disconnect is cut":              {then("smtpd[1]: disconnect from app[10.0.0.1] mail=1 rcpt=1 data=1"), unproved},
		"the disconnect is another client's": {then(strings.ReplaceAll(one, "app", "web")), unproved},
		"a gap joins two sessions":           {then(otherID, one), unproved},
		"qmgr contradicts the abort":         {then(lostInData, none, qmgr("A1")), unproved},
		"a repeat contradicts the counts":    {slices.Concat(then(one), then(lostInData, none)), unproved},
		"a filter discards it":               {then("cleanup[2]: A1: discard: header Subject: x", one), "discarded it"},
		"it may still send its dot":          {[]string{connect, client("A1")}, anonymous},
		"its Message-ID is missing":          {[]string{connect, client("A1"), one}, anonymous},
		"its Message-ID is cut":              {[]string{connect, client("A1"), ourID[:40], one}, anonymous},
		"only its delivery is there":         {[]string{qmgr("C1"), fmt.Sprintf(deliveredTo, ours.recipient)}, anonymous},
		"only its counts are there":          {[]string{connect, one}, "counts more emails"},
		"only its failed count is there":     {[]string{connect, none}, "counts more emails"},
		"another's is discarded":             {[]string{connect, fmt.Sprintf(discard, "NOQUEUE", "noreply@shop.test"), client("B1"), one}, "absent"},
		"another's is discarded later":       {[]string{connect, client("B1"), fmt.Sprintf(discard, "B1", "noreply@shop.test"), one}, "absent"},
		"an access table discards it":        {[]string{connect, fmt.Sprintf(discard, "NOQUEUE", ours.recipient), client("A1"), one}, "DISCARD action"},
		"an earlier MAIL was discarded":      {[]string{connect, fmt.Sprintf(discard, "NOQUEUE", "noreply@shop.test"), client("A1"), disconnect("mail=2 rcpt=1/2 data=1")}, anonymous},
		"another client uses BDAT":           {[]string{connect, client("B1"), otherID, client("C1"), disconnect("mail=2 rcpt=2 bdat=1 rset=1")}, "absent"},
		"a gap joins it to a BDAT session":   {[]string{connect, client("A1"), client("C1"), disconnect("mail=1 rcpt=1 bdat=1")}, anonymous},
		"another client's session is open":   {[]string{connect, client("B1")}, "another client's transaction: it came from app[10.0.0.1]"},
		"Postfix stops within it":            {then(restart), "Postfix was restarted"},
		"Postfix stops before its header":    {[]string{connect, client("A1"), restart}, "Postfix was restarted"},
		"a stop loses all its lines":         {[]string{restart}, "Postfix was restarted"},
		"qmgr has it after a restart":        {then(restart, qmgr("A1")), "accepted"},
		"Postfix is reloaded":                {[]string{"master[5]: reload -- version 3.7.11, configuration /etc/postfix"}, "absent"},
		"it went to a proxy filter":          {[]string{connect, client("NOQUEUE"), lostInData, none}, "proxy filter"},
	} {
		t.Run(name, func(t *testing.T) {
			p := &prover{window: windowOf(usualPrefix, earlier, c.lines, later), sent: neighbours}
			require.Contains(t, verdict(t, p, ours), c.want)
		})
	}
}

func TestAbsenceNeedsTheEmailsAroundIt(t *testing.T) {
	meanwhile := sentList{neighbours[0], emailOf("meanwhile", 12, 13).queuedAs("B1"), neighbours[1]}
	whole := slices.Concat(earlier, later)
	abortedHere := append(abortedSession("B1"), messageID("B1", referenceOf("meanwhile")))
	for name, c := range map[string]struct {
		lines []string
		sent  sentList
		want  string
	}{
		"the log begins too late":       {later, neighbours, "lacks earlier"},
		"the log ends too early":        {earlier, neighbours, "lacks later"},
		"the files are swapped":         {slices.Concat(later, earlier), neighbours, "out of order"},
		"it is the first email":         {whole, neighbours[1:], "sent before it"},
		"the system is idle":            {whole, neighbours[:1], "no later email"},
		"a second relay sent one":       {whole, meanwhile, "lacks meanwhile"},
		"a second relay sent its retry": {slices.Concat(earlier, abortedHere, later), meanwhile, "lacks meanwhile"},
		"the log is read twice":         {slices.Repeat(slices.Concat(earlier, abortedSession("A1"), later), 2), neighbours, "absent"},
	} {
		t.Run(name, func(t *testing.T) {
			require.Contains(t, verdict(t, &prover{window: windowOf(usualPrefix, c.lines), sent: c.sent}, ours), c.want)
		})
	}
}

func TestOnlyTheServicesOwnSessionsBoundAProof(t *testing.T) {
	without := func(daemon string, lines []string) []string {
		return slices.DeleteFunc(slices.Clone(lines), func(l string) bool { return strings.HasPrefix(l, daemon) })
	}
	copyOf := func(key string) []string { return acceptedSession("C"+strings.ToUpper(key), referenceOf(key)) }
	around := func(e email) sentList { return sentList{neighbours[0], e, neighbours[1]} }
	meanwhile, settled := emailOf("meanwhile", 12, 13).queuedAs("B1"), emailOf("settled", 12, 13)
	settledTicket := settled
	settledTicket.isRequest = false
	settledTicket.created = time.Now()
	for name, c := range map[string]struct {
		lines []string
		sent  sentList
		want  string
	}{
		"a filter's copy comes first":      {slices.Concat(copyOf("earlier"), later), neighbours, "lacks earlier, the last email that was sent before it: queue id CEARLIER"},
		"a filter's copy comes last":       {slices.Concat(earlier, copyOf("later")), neighbours, "content filter's copy"},
		"it was requeued":                  {slices.Concat(without("smtpd", copyOf("earlier")), later), neighbours, "requeued"},
		"smtpd's lines are unreadable":     {without("smtpd", slices.Concat(earlier, later)), neighbours, `no "client=" line`},
		"the Message-ID is removed":        {slices.Concat(acceptedSession("E1", ""), acceptedSession("F1", "F1")), neighbours, "header_checks "},
		"only a copy was logged meanwhile": {slices.Concat(earlier, copyOf("meanwhile"), later), around(meanwhile), "lacks meanwhile"},
		"the reader settled one meanwhile": {slices.Concat(earlier, copyOf("settled"), later), around(settled), "absent"},
		"a report settled one meanwhile":   {slices.Concat(earlier, later), around(settled), "lacks settled"},
		"that one may be an older email":   {slices.Concat(copyOf("settled"), earlier, later), around(settledTicket), "lacks settled"},
		"a settled email is no boundary":   {slices.Concat(copyOf("settled"), later), sentList{neighbours[0], emailOf("settled", 3, 4), neighbours[1]}, "lacks earlier"},
	} {
		t.Run(name, func(t *testing.T) {
			require.Contains(t, verdict(t, &prover{window: windowOf(usualPrefix, c.lines), sent: c.sent, retention: retention}, ours), c.want)
		})
	}
}

func TestTwoHostNamesAreJoinedOnlyByLongQueueIDs(t *testing.T) {
	for prefix, want := range map[string]string{"": "myhostname ", "4k2g1Y3BtVz": "absent"} {
		w := newWindow(windowSize)
		var sent sentList
		for _, e := range neighbours {
			sent = append(sent, e.queuedAs(prefix+e.queueID))
			for _, text := range acceptedSession(prefix+e.queueID, e.reference) {
				host := map[bool]string{true: "submission", false: "mx"}[strings.HasPrefix(text, "smtpd")]
				w.add(logtail.Line{Text: host + " postfix/" + text})
			}
		}
		require.Contains(t, verdict(t, &prover{window: w, sent: sent}, ours), want)
	}
}

func TestNoAbsenceIsProvenAcrossAnInterruption(t *testing.T) {
	gap := logtail.Line{Gap: "the log was truncated"}
	for name, c := range map[string]struct {
		before, within, after []logtail.Line
		want                  string
	}{
		"a gap":               {within: []logtail.Line{gap}, want: "lines may be missing: the log was truncated"},
		"gaps around it":      {before: []logtail.Line{gap}, after: []logtail.Line{gap}, want: "absent"},
		"two files in turn":   {within: []logtail.Line{{Text: usualPrefix + connect, File: 1}}, want: "in turn"},
		"master in a new one": {within: []logtail.Line{{Text: usualPrefix + "master[5]: reload", File: 1}}, want: "absent"},
	} {
		w := newWindow(windowSize)
		add := func(lines []logtail.Line, then []string) {
			for _, l := range lines {
				w.add(l)
			}
			w.with(usualPrefix, then)
		}
		add(c.before, earlier)
		add(c.within, later)
		add(c.after, nil)
		require.Contains(t, verdict(t, &prover{window: w, sent: neighbours}, ours), c.want, name)
	}
}

func TestARestartThatWasReadBeforeTheClaimHasLostNoLineOfIt(t *testing.T) {
	p := &prover{window: windowOf(usualPrefix, earlier, []string{restart}, later), sent: neighbours}
	claimedLater := ours
	claimedLater.clock = clocks{database: ours.firstClaimed, before: time.Now().Add(time.Second)}
	require.Equal(t, "absent", verdict(t, p, claimedLater))
}

func TestTheUsualPrefixesAreRead(t *testing.T) {
	lines := acceptedSession("4Yh7Xq0dQbz9sWk", ours.reference)
	for _, prefix := range []string{
		"",
		"Jan  2 13:09:07 mx postfix/submission/",
		"2027-01-02T13:09:07.123456+01:00 mx.example.test postfix-out/",
		"<22>Jan  2 13:09:07 mx mail.info postfix/",
		"[  812.123456] mx postfix/",
		"relay-1  | " + usualPrefix,
		"2027-01-02T13:09:07.123456789Z stdout F " + usualPrefix,
		"[pod/relay-0/postfix] 2027-01-02T13:09:07.1+00:00 INFO    postfix/",
		"Jan 02 13:09:07 node relay[77]: " + usualPrefix,
	} {
		require.Equal(t, "accepted", verdict(t, &prover{window: windowOf(prefix, lines), sent: neighbours}, ours), prefix)
	}
	for _, prefix := range []string{"Jan 02 13:09:07 mx sshd[9]: Invalid user " + usualPrefix, "proto=ESMTP helo=<x postfix/"} {
		require.Zero(t, windowOf(prefix, lines).recognized, prefix)
	}
}

func TestTheWindowStaysBounded(t *testing.T) {
	const capacity = 60
	w := newWindow(capacity)
	for i := range 20 * capacity {
		lines := append(acceptedSession(fmt.Sprint("A", i), fmt.Sprint(i)), connect, disconnect("mail=1 rcpt=1 data=1"), connect, restart)
		for _, text := range lines {
			w.add(logtail.Line{Text: fmt.Sprintf("host%d postfix/%s", i, text)})
		}
		if w.isFull() {
			w.slide()
		}
	}
	require.LessOrEqual(t, max(len(w.transactions), len(w.byName), len(w.byMessageID), len(w.sessions), len(w.disconnects), len(w.gaps), len(w.interruptions)), capacity)
}

func TestAForgottenMessageIDIsNoAbsence(t *testing.T) {
	ourID := []string{messageID("A1", ours.reference)}
	otherClient := []string{"smtpd[7]: A1: client=other[10.0.0.2]"}
	for name, lines := range map[string][]string{
		"the lines are repeated":        slices.Concat(earlier, ourID, earlier, ourID),
		"its queue id is used again":    slices.Concat(acceptedSession("B1", "other"), otherClient, earlier, ourID),
		"the first copy begins with it": slices.Concat(ourID, acceptedSession("B1", "other"), earlier, ourID),
	} {
		w := windowOf(usualPrefix, lines, later)
		for w.end() < 12 {
			w.with(usualPrefix, acceptedSession(fmt.Sprint("G", w.end()), "other"))
		}
		w.slide()
		require.Empty(t, w.transactionsOf(ours), name)
		require.Contains(t, verdict(t, &prover{window: w, sent: neighbours}, ours), "still holds lacks a transaction", name)
	}
}
