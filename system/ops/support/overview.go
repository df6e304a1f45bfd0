package support

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/budget"
	"mailproof/system/ops/readiness"
	"mailproof/system/watch/lanelate"
	"mailproof/system/watch/outage"
)

// maxCount is where counting stops.
const maxCount = 1000

// overview is the first screen.
type overview struct {
	Piles    []pile
	Lanes    []lane
	Alerts   []accountAlert
	Outage   *outage.Outage // nil: there is none
	NotReady []readiness.Failure
	Late     []string // names of lanes
	Provider string   // why the choice of provider needs attention
	Calm     bool     // nothing needs a person
}

// Headline names what keeps messages from being sent.
func (o overview) Headline() string {
	if o.Calm {
		return "Nothing needs a person"
	}
	var problems []string
	for _, f := range o.NotReady {
		problems = append(problems, f.Summary())
	}
	if o.Outage != nil {
		problems = append(problems, "Emails are not being sent")
	}
	if len(o.Late) > 0 {
		problems = append(problems, strings.Join(o.Late, " and ")+" are late")
	}
	if len(problems) == 0 {
		return "Needs a person"
	}
	return "Needs a person: " + strings.Join(problems, ". ")
}

// pile is what waits for a decision.
type pile struct{ Link, Title, Text, Tone, Count string }

type lane struct {
	Name, Pause string
	delivery.Counts
	Later       int64
	LongestWait time.Duration // 0: nothing waits
}

type accountAlert struct {
	Text, Subject, Details string
	At                     time.Time
}

// safeDetails keeps the program's own words, and redacts those of a server.
func (a accountAlert) safeDetails() string {
	if kind := alerts.Kind(a.Text); kind == alerts.SenderRejected || kind == alerts.MailServerUnavailable { // only a reply
		return redact(a.Details, nil)
	}
	if own, reply, quotes := strings.Cut(a.Details, budget.ReplyPrefix); quotes {
		return own + budget.ReplyPrefix + redact(reply, nil)
	}
	return a.Details
}

var (
	laneNames = map[contract.MailType]string{
		contract.TicketConfirmation: "Confirmations", contract.Marketing: "Marketing", contract.Transactional: "Transactional emails",
		contract.Urgent: "Urgent emails", contract.TextMessage: "SMS", contract.UrgentTextMessage: "Urgent SMS",
	}
	accountAlerts = map[alerts.Kind]string{
		alerts.SenderRejected:        "The provider rejected the account",
		alerts.MailServerUnavailable: "The mail server was unavailable",
		alerts.ProviderLimit:         "The provider's limit slowed sending down",
		alerts.SMSFailed:             "SMS were not delivered",
		alerts.SMSCap:                "A limit on SMS was reached",
		alerts.ProviderFailover:      "Emails went through the backup provider",
		alerts.ProviderForced:        "The primary provider was forced",
		alerts.BackupFailed:          "The backup provider failed",
		alerts.UrgentWaiting:         "An urgent email waited for a minute",
		alerts.LaneLate:              "A message waited for too long",
		alerts.InstanceCutOff:        "An instance could not reach the provider",
		alerts.RelayRejectsAll:       "The mail server calls every address bad",
		alerts.EventsDeleted:         "Kafka deleted or lost events before they were read",
		alerts.LogReaderFailing:      "The reader of Postfix's log stopped, or found no emails",
		alerts.MailOutage:            "Emails failed, and none was accepted",
	}
)

func (p *page) overview(ctx context.Context) (screen, error) {
	o := overview{Provider: p.Router.Status()}
	o.Calm = o.Provider == ""
	err := p.addPiles(ctx, &o)
	if err == nil {
		err = p.addLanes(ctx, &o)
	}
	if err == nil {
		err = p.addOutage(ctx, &o)
	}
	if err == nil {
		o.NotReady, err = p.Readiness.Current(ctx, p.db)
		o.Calm = o.Calm && len(o.NotReady) == 0
	}
	if err == nil {
		o.Alerts, err = collect[accountAlert](ctx, p.db, sqlAccountAlerts, slices.Collect(maps.Keys(accountAlerts)), pageSize)
	}
	for i, a := range o.Alerts {
		o.Alerts[i].Text, o.Alerts[i].Details = accountAlerts[alerts.Kind(a.Text)], a.safeDetails()
	}
	return screen{Template: "overview", Title: "Did they get it?", Body: o}, err
}

func (p *page) addOutage(ctx context.Context, o *overview) error {
	found, err := p.Outages.Current(ctx, p.db)
	if found != nil {
		found.LastReply = redact(found.LastReply, nil)
		o.Outage = found
		o.Calm = false
	}
	return err
}

func (p *page) addPiles(ctx context.Context, o *overview) error {
	add := func(n int, pile pile) {
		switch pile.Count = strconv.Itoa(n); {
		case n == 0:
			pile.Tone = neutral
		case n > maxCount:
			pile.Count = strconv.Itoa(maxCount) + "+"
		}
		o.Piles, o.Calm = append(o.Piles, pile), o.Calm && n == 0
	}
	start := parsePosition("")
	for _, kind := range messageLists {
		found, err := collect[position](ctx, p.db, kind.sql, start.At, start.ID, maxCount+1)
		if err != nil {
			return err
		}
		add(len(found), kind.pile)
	}
	events, err := p.openEvents(ctx, 0, maxCount+1)
	if p.Parked != nil {
		add(len(events), pile{Link: "parked", Title: "Parked events", Text: "Could not be read or stored", Tone: bad})
	}
	return err
}

func (p *page) addLanes(ctx context.Context, o *overview) error {
	all, err := p.store.Rows().CountEach(ctx, p.Lanes)
	if err != nil {
		return err
	}
	waits, err := lanelate.Postgres{DB: p.db}.LongestWaits(ctx)
	if err != nil {
		return err
	}
	for _, t := range p.Lanes {
		counts := all[t]
		l := lane{Name: laneNames[t], Pause: p.Pause(t), Counts: counts, Later: counts.Waiting - counts.Due, LongestWait: waits[t]}
		if t == contract.Marketing {
			l.LongestWait = counts.OldestDue
		}
		o.Lanes, o.Calm = append(o.Lanes, l), o.Calm && l.Pause == ""
	}
	for _, l := range lanelate.Lanes() { // also one that this process lacks: no other one may have it
		if l.IsLate(waits) {
			o.Late = append(o.Late, laneNames[l.Type])
			o.Calm = false
		}
	}
	return nil
}
