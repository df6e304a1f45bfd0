package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
)

// Schedule is everything that a run does. It is complete before the run starts, so it can be
// saved and repeated.
type Schedule struct {
	Seed      uint64      `json:"seed"`                 // of what the faults draw themselves
	Monolith  bool        `json:"monolith,omitempty"`   // runs on monolithd
	Variant   string      `json:"variant"`              // policy: at-least-once
	OneSender bool        `json:"one_sender,omitempty"` // one process of each service instead of two
	NoSweeper bool        `json:"no_sweeper,omitempty"` // the sweeper hides lost messages
	Customers []Booking   `json:"customers"`
	Marketing int         `json:"marketing,omitempty"` // emails of a campaign, submitted at the start
	Faults    []Scheduled `json:"faults"`
	// BehindMarketing is for 50,000 marketing emails or more, and makes that the default. Customers and faults then begin when that
	// many wait, and the run has the checks of marketing-flood.
	BehindMarketing bool `json:"behind_marketing,omitempty"`
	// Reconcile says where the system looks up emails that are UNKNOWN: [ByLog], [ByList], "postfix-log", or "" for
	// nowhere. If it is set, a mail API also sends webhooks, and no email may stay UNKNOWN.
	Reconcile string `json:"reconcile,omitempty"`
	// Login lets the system use STARTTLS and a password at an SMTP server.
	Login bool `json:"login,omitempty"`
	// OAuth lets it use a token there: one of [TokenWays], or "".
	OAuth string `json:"oauth,omitempty"`
	// Backup gives the system a second SMTP provider. Faults of the mail server hit only the first.
	Backup bool `json:"backup,omitempty"`
	// OverLimit is what a connection gets that exceeds the limit of connections-scarce: one of [OverLimitWays], or "" for the first.
	OverLimit string `json:"over_limit,omitempty"`
	// WakeUps lets monolithd wake its workers over RabbitMQ.
	WakeUps bool `json:"wake_ups,omitempty"`
	// Notifications are what other services ask for meanwhile.
	Notifications []Notification `json:"notifications,omitempty"`
	// DefaultSettings runs the services as they ship, instead of with short timers.
	DefaultSettings bool `json:"default_settings,omitempty"`
	// WholeCampaign sends the campaign to its end, under the variant's policy and at the system's own rate. Without
	// it, the campaign is stopped after the last customer. It makes 50,000 the default of Marketing. Customers and
	// faults begin once the campaign is accepted.
	WholeCampaign bool `json:"whole_campaign,omitempty"`
	// P95Limit is for all tickets that are not cancelled, whatever faults they meet. 0 means 5 s beside
	// a whole campaign, and otherwise no such limit.
	P95Limit Duration `json:"p95_limit,omitzero"`
	// Timers and BatchSizes lower those of bookingd and notifyd, so that a short outage and few customers cross them.
	// docs/harness/write-a-scenario.md lists their names.
	Timers     map[string]Duration `json:"timers,omitempty"`
	BatchSizes map[string]int      `json:"batch_sizes,omitempty"`
	// Attempts is how many an email gets, up to [maxAttempts]. 0 means [UsualAttempts], or the default with DefaultSettings.
	Attempts int `json:"attempts,omitempty"`
	// SharedAddresses allows several customers the same email address. Of generated customers, some then share one.
	SharedAddresses bool `json:"shared_addresses,omitempty"`
	// Settings are names of [Settings].
	Settings []string `json:"settings,omitempty"`
	// Baseline are customers whose emails must have arrived before the others come, and before the first fault.
	Baseline Baseline `json:"baseline,omitzero"`
	// SMSEvery gives one in so many customers a phone, which gets the ticket too.
	SMSEvery int `json:"sms_every,omitempty"`
	// InTurn begins each fault when the one before it has ended, and the system delivers again.
	InTurn bool `json:"in_turn,omitempty"`
	// QuiesceLimit is how long the system may take to become idle after the faults; 0 means 90 s, and more with DefaultSettings.
	QuiesceLimit Duration `json:"quiesce_limit,omitzero"`
	// Minimums make a run invalid that has tested too little.
	Minimums Minimums `json:"minimums,omitzero"`
	// Checks must hold beside those that the schedule gets for its load and its faults.
	Checks []string `json:"checks,omitempty"`

	Generated     *GeneratedCustomers `json:"-"` // in place of Customers
	ignoredFields []string            // the warnings about its file
	zeroShares    []int               // the indexes of the faults for which its file says "share": 0
}

// Scheduled is a fault of [ScheduledFaults], and when it begins.
type Scheduled struct {
	Name string `json:"name"`
	// After is the time from the start. The fault then waits until an email enters the
	// state When, if that is set, but no longer than [whenBound].
	After Duration `json:"after"`
	When  string   `json:"when,omitempty"`
	Lasts Duration `json:"lasts,omitzero"`
	// Share of the emails that a fault of the mail server affects; 0 means all.
	Share float64 `json:"share,omitempty"`
	// AimedAt are addresses whose emails it affects at their first attempt, beside that share.
	AimedAt []string `json:"aimed_at,omitempty"`
	// While names an earlier fault of the schedule, the nearest of that name. After then counts from
	// the moment when that begins. See [Schedule.Nests].
	While string `json:"while,omitempty"`
	// Progress is the share of a whole campaign that must have been delivered before the fault begins. After
	// then counts from that moment.
	Progress float64 `json:"progress,omitempty"`
	// OfBacklog makes Progress a share of the emails that still waited when the customers began.
	OfBacklog bool `json:"of_backlog,omitempty"`
	// AtTicket lets the fault wait for the next send of a ticket, and hit that one. A kill takes the process
	// that sends it. It is for reply-lost, killed-before-storing and killed-after-storing. With customers-cancel,
	// one more customer books, and cancels during a send that the mail server then defers.
	AtTicket bool `json:"at_ticket,omitempty"`
	// Queue is the one that rabbitmq-queue-stopped stops; "" means the ticket queue.
	Queue string `json:"queue,omitempty"`
	// Delay makes a link slow instead of unreachable: each response is this late.
	Delay Duration `json:"delay,omitzero"`
	// Times is how often it kills, pauses or loses an answer; 0 for the fault's own number.
	Times int `json:"times,omitempty"`
	// Stages are those of an SMTP session at which kill-while-held kills, in this order: see [faults.KillStages].
	Stages []script.Stage `json:"stages,omitempty"`
}

func (f Scheduled) String() string {
	text := fmt.Sprintf("%s at %.1f s", f.Name, f.After.D().Seconds())
	if f.While != "" {
		text = fmt.Sprintf("%s %.1f s into %s", f.Name, f.After.D().Seconds(), f.While)
	}
	if f.Progress > 0 {
		whole := "campaign"
		if f.OfBacklog {
			whole = "backlog"
		}
		text = fmt.Sprintf("%s at %.3g %% of the %s", f.Name, 100*f.Progress, whole)
		if f.After > 0 {
			text += fmt.Sprintf(" plus %.1f s", f.After.D().Seconds())
		}
	}
	if f.Queue != "" {
		text += ", queue " + f.Queue
	}
	if f.Delay > 0 {
		text += fmt.Sprintf(", only slow by %.1f s", f.Delay.D().Seconds())
	}
	if len(f.Stages) > 0 {
		text += fmt.Sprintf(", at %d stages", len(f.Stages))
	}
	if f.Times > 1 {
		text += fmt.Sprintf(", %d times", f.Times)
	}
	if f.AtTicket {
		text += ", at a ticket"
	}
	if f.When != "" {
		text += ", when an email is " + f.When
	}
	if f.Lasts > 0 {
		text += fmt.Sprintf(", for %.1f s", f.Lasts.D().Seconds())
	}
	if f.Share > 0 {
		text += fmt.Sprintf(", to %.3g %% of the emails", 100*f.Share)
	}
	if len(f.AimedAt) > 0 {
		text += fmt.Sprintf(", aimed at %d customers", len(f.AimedAt))
	}
	return text
}

// whenBound is how long a fault waits for an email to enter a state, for a session or for an answer.
const whenBound = 8 * time.Second

// States returns the states of an email at which a fault can begin. The first two are states of
// its event, which monolithd does not have.
func States(monolith bool) []string {
	all := []string{"WRITTEN", "PUBLISHED", "PENDING", "SENDING", "SENT", "FAILED", "CANCELLED", "UNKNOWN", "DEAD"}
	if monolith {
		return all[2:]
	}
	return all
}

// StateOf returns the state that an email enters with a change, "" for none and for marketing.
func StateOf(c *evidence.Change) string {
	columns := verify.DefaultColumns()
	switch {
	case c.New[campaignColumn] != "":
		return ""
	case c.Table == columns.Mails.Table && c.New[columns.Mails.Status] != c.Old[columns.Mails.Status]:
		return c.New[columns.Mails.Status]
	case c.Table != columns.Outbox || c.Database != "booking":
		return ""
	case c.Op == "INSERT":
		return "WRITTEN"
	case c.New[columns.OutboxPublished] != "" && c.Old[columns.OutboxPublished] == "":
		return "PUBLISHED"
	}
	return ""
}

// campaignColumn is set in the rows of marketing emails.
const campaignColumn = "campaign_id"

// states tells faults that an email has entered a state.
type states struct {
	mu        sync.Mutex
	waiting   map[string][]chan struct{}
	marketing map[string]bool // rows: their later changes do not name the campaign
	confirmed []string        // bookings, the latest last
	missed    []string        // warnings about states that never came
}

func (s *states) saw(r *evidence.Record) {
	if r.Op != nil {
		s.sawOp(r.Op)
	}
	if r.Change == nil {
		return
	}
	state, row := StateOf(r.Change), r.Change.Database+r.Change.Row
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Change.New[campaignColumn] != "" {
		if s.marketing == nil {
			s.marketing = map[string]bool{}
		}
		s.marketing[row] = true
	}
	if s.marketing[row] {
		return
	}
	for _, w := range s.waiting[state] {
		close(w)
	}
	delete(s.waiting, state)
}

// await reports whether an email enters the state within [whenBound].
func (s *states) await(ctx context.Context, state string) bool {
	entered := make(chan struct{})
	s.mu.Lock()
	if s.waiting == nil {
		s.waiting = map[string][]chan struct{}{}
	}
	s.waiting[state] = append(s.waiting[state], entered)
	s.mu.Unlock()
	select {
	case <-entered:
		return true
	case <-time.After(whenBound):
		return false
	case <-ctx.Done():
		return false
	}
}

// DrawCustomers draws n customers. One in three changes the booking afterwards. Orders of monolithd
// can only be cancelled.
func DrawCustomers(r *rand.Rand, n int, perSecond float64, monolith bool) ([]Booking, error) {
	customers, err := drawBookings(r, n, perSecond, "guest")
	drawAddresses(r, customers)
	for i := range customers {
		if r.IntN(3) == 0 {
			customers[i].Overtaken, customers[i].Then = DrawChanges(r)
		}
		if monolith {
			customers[i].Overtaken = false
			customers[i].Then = slices.DeleteFunc(customers[i].Then, func(s Step) bool { return s.Do != Cancel && s.Do != Ask })
		}
	}
	drawRaces(r, customers, monolith)
	return customers, err
}

// mostMarketing limits the campaign of a schedule: see also [Schedule.CheckMemory].
const mostMarketing = 1_000_000

// problem returns why the schedule cannot be run, or nil.
func (s Schedule) problem() error {
	if _, ok := scheduledVariants()[s.Variant]; !ok {
		return fmt.Errorf("no variant is called %q; there are %s", s.Variant, strings.Join(ScheduledVariants(), ", "))
	}
	if s.Monolith && s.Marketing > 0 {
		return errors.New("monolithd takes no marketing")
	}
	if s.WakeUps && !s.Monolith {
		return errors.New(`wake_ups needs "monolith": the pipeline always has RabbitMQ`)
	}
	if s.Backup && (s.HTTP() || s.Needs(faults.NeedsDesk)) {
		return errors.New("backup needs an SMTP variant, and no fault in which an operator acts: operators see only the primary's emails")
	}
	if err := cmp.Or(s.customersProblem(), s.campaignProblem(), s.reconcileProblem(), s.ownMessagesProblem(), s.loginProblem(), s.stepsProblem(), s.sharingProblem(), s.thresholdsProblem(), s.configurationProblem(), s.overLimitProblem(), s.turnsProblem(), s.loadProblem(), s.minimumsProblem(), s.checksProblem()); err != nil {
		return err
	}
	if s.Marketing < 0 || s.Marketing > mostMarketing {
		return fmt.Errorf("marketing is %d, and must be from 0 to %d", s.Marketing, mostMarketing)
	}
	for i, f := range s.Faults {
		if f.Share < 0 || f.Share > 1 {
			return fmt.Errorf("fault %d (%s): share is %g, and must be from 0 to 1", i+1, f.Name, f.Share)
		}
		if err := s.faultProblem(f); err != nil {
			return err
		}
		if err := cmp.Or(s.nestingProblem(i), s.progressProblem(f), s.queueProblem(f), f.delayProblem(), f.timesProblem(), f.stagesProblem(), f.placementProblem()); err != nil {
			return fmt.Errorf("fault %d (%s): %w", i+1, f.Name, err)
		}
		if f.When != "" && !slices.Contains(States(s.Monolith), f.When) {
			return fmt.Errorf("no email is ever %q; there are %s", f.When, strings.Join(States(s.Monolith), ", "))
		}
	}
	return nil
}

func (s Schedule) stepsProblem() error {
	for _, b := range s.Customers {
		if s.Monolith && b.Overtaken {
			return fmt.Errorf("customer %q: monolithd has no field overtaken", b.ID)
		}
		for _, step := range b.Then {
			if deeds := []Deed{Confirm, Cancel, Reopen, Ask, ConfirmAgain, CancelAgain, ConfirmElsewhere}; !slices.Contains(deeds, step.Do) {
				return fmt.Errorf("customer %q: no step is called %q; there are %v", b.ID, step.Do, deeds)
			}
			if step.Transaction != (Transaction{}) || step.Replacement.isSet() {
				return fmt.Errorf("customer %q: open, rollback, send_after and data are for the steps of a notification", b.ID)
			}
			if s.Monolith && step.Generation > 0 {
				return fmt.Errorf("customer %q: monolithd has no field generation", b.ID)
			}
			if s.Monolith && !slices.Contains([]Deed{Confirm, Cancel, Ask}, step.Do) {
				return fmt.Errorf("customer %q: monolithd has no step %s; it has %s, %s and %s", b.ID, step.Do, Confirm, Cancel, Ask)
			}
		}
		if err := b.raceProblem(); err != nil {
			return fmt.Errorf("customer %q: %w", b.ID, err)
		}
	}
	return nil
}

// sharingProblem finds an id or a recipient that is used twice. The checks would take its second message for a duplicate.
func (s Schedule) sharingProblem() (err error) {
	ids, owners := map[string]int{}, map[string]string{}
	separators := strings.NewReplacer(" ", "", "(", "", ")", "", "-", "", ".", "")
	gets := func(who, at string) {
		key := strings.ToLower(strings.TrimSpace(at))
		if !strings.Contains(key, "@") { // a phone number
			key = separators.Replace(key)
		}
		if first := owners[key]; first != "" && at != "" && err == nil {
			err = fmt.Errorf("%s and %s both get their messages at %q; each needs its own", first, who, at)
		}
		owners[key] = who
	}
	for i, b := range s.Customers {
		if first := ids[b.ID]; first > 0 {
			return fmt.Errorf("customers %d and %d have the id %q; to repeat a confirmation, use a step in then", first, i+1, b.ID)
		}
		ids[b.ID] = i + 1
		if s.SharedAddresses {
			delete(owners, strings.ToLower(strings.TrimSpace(b.Recipient)))
		}
		gets(fmt.Sprint("customer ", i+1), b.Recipient)
		gets(fmt.Sprint("customer ", i+1), b.Phone)
	}
	for i, n := range s.Notifications {
		gets(fmt.Sprint("notification ", i+1), n.To)
	}
	return err
}

// HTTP reports that the emails go to a mail API, and not to an SMTP server.
func (s Schedule) HTTP() bool { return strings.HasSuffix(s.Variant, "-http") }

// Allows reports whether the fault works with the schedule's kind of mail server.
func (s Schedule) Allows(fault string) bool {
	if s.HTTP() {
		return !FaultNeeds(fault, faults.NeedsSMTP)
	}
	return !FaultNeeds(fault, faults.NeedsHTTP)
}

// Exclusive reports that a fault stops a server: see [Scenario.Exclusive].
func (s Schedule) Exclusive() bool { return s.Needs(faults.NeedsServers) }

// Needs reports whether a fault of the schedule needs one of these.
func (s Schedule) Needs(one faults.Needs) bool {
	return slices.ContainsFunc(s.Faults, func(f Scheduled) bool { return FaultNeeds(f.Name, one) })
}

// breaksAServer reports whether a fault is aimed at Postgres, RabbitMQ or Kafka. Only those use the proxies, which
// take CPU time from the system and delay each of its round trips.
func (s Schedule) breaksAServer() bool {
	return slices.ContainsFunc(s.Faults, func(f Scheduled) bool {
		kind := scheduledKind(f.Name)
		if s.InTurn && actsOnServerItself(kind) {
			return false
		}
		return kind.Breaks(evidence.Postgres) || kind.Breaks(evidence.RabbitMQ) || kind.Breaks(evidence.Kafka)
	})
}

func scheduledVariants() map[string]Variant {
	all := map[string]Variant{}
	for _, v := range []Variant{AtLeastOnce(), AtMostOnce(), Idempotent(), IdempotentHTTP(), AtMostOnceHTTP(), DefaultPolicies()} {
		all[v.Name()] = v
	}
	return all
}

// ScheduledVariants returns the names of the variants that a [Schedule] can have.
func ScheduledVariants() []string { return slices.Sorted(maps.Keys(scheduledVariants())) }

// Scenario returns the scenario that runs the schedule.
func (s Schedule) Scenario(name string) (Scenario, error) {
	if err := s.problem(); err != nil {
		return Scenario{}, fmt.Errorf("schedule: %w", err)
	}
	s = s.withCampaign().WithSeed(s.Seed)
	return Scenario{
		Name: name, Title: s.String(), Variants: []Variant{scheduledVariants()[s.Variant]},
		Setup:     func(Variant, uint64) Setup { return s.setup() },
		Expect:    s.expect(),
		Alone:     s.WholeCampaign || s.keepsFloodWaiting(),
		Exclusive: s.Exclusive(),
	}, nil
}

// expect is the schedule's [Scenario.Expect].
func (s Schedule) expect() time.Duration {
	if s.keepsFloodWaiting() {
		return FloodTakes
	}
	takes := 40*time.Second + s.RelayWait()
	if s.DefaultSettings {
		takes += s.system().Lease
	}
	if s.WholeCampaign {
		takes += time.Duration(s.Marketing) * time.Second / usualCampaignRate
	}
	return takes
}

// MustSetup translates the schedule of a built-in scenario. It panics if the schedule cannot run: a test draws them all.
func (s Schedule) MustSetup() Setup {
	if err := s.problem(); err != nil {
		panic(err)
	}
	setup := s.withCampaign().WithSeed(s.Seed).setup()
	setup.Schedule = &s
	return setup
}

// setup translates a schedule that has its campaign and its customers.
func (s Schedule) setup() Setup {
	system := s.system()
	setup := Setup{
		Seed:     s.Seed,
		Minimums: evidence.Minimums{Confirmed: 1, Faults: len(s.Faults)},
		// Which emails a fault may keep from their customers is for the other checks.
		Undelivered:        func(Plan) int { return len(s.Customers) },
		Checks:             s.checks(),
		Adjust:             s.plan,
		Quiesce:            90 * time.Second,
		FaultsUntilSettled: s.Needs(faults.NeedsSettling),
		MeasureCPU:         slices.Contains(s.Checks, scenariocheck.IdleWhileRefused) || slices.Contains(s.Checks, scenariocheck.NoHotLoop),
		p95Limit:           s.p95Limit(),
	}
	if s.DefaultSettings {
		// An email counts as stalled after twice the longest retry delay.
		setup.Quiesce += 2 * slices.Max(system.RetryDelays)
	} else if s.WholeCampaign {
		system.SweepGrace = time.Minute
	} else if s.slowsMarketing() {
		// Marketing waits for its rate limit, and the sweeper cannot know for how long.
		if !s.NoSweeper {
			system.SweepGrace = time.Minute
		}
		system.Env["NOTIFYD_MARKETING_RATE"] = "200"
		if s.Marketing < scenariocheck.FloodMails {
			maps.Copy(system.Env, map[string]string{
				"NOTIFYD_MARKETING_RATE": fmt.Sprint(scenariocheck.SlowMarketing), "NOTIFYD_MARKETING_CONSUMERS": "1", "NOTIFYD_MARKETING_PARALLEL": fmt.Sprint(scenariocheck.SlowWorkers),
			})
		}
	}
	system.NeedsSweeper = s.Needs(faults.NeedsDesk) || slices.ContainsFunc(s.Faults, s.losesMessages)
	if s.Marketing > 0 {
		setup.FaultNames = []string{faults.FloodName}
	}
	for _, f := range s.Faults {
		setup.FaultNames = append(setup.FaultNames, f.Name)
		if f.Name == FaultDomain && !s.DefaultSettings {
			system.ReplyDeadline = faults.DomainStall * 3 / 2
		}
		maps.Copy(system.Env, scheduledKind(f.Name).Settings)
	}
	s.withRoomForLimits(&system)
	s.withRoomForFaults(&system)
	setup.System = system
	s.AddReconciliation(&setup)
	s.withOwnMessages(&setup)
	setup.Faults = func(env *Env) []faults.Fault { return env.scheduled(s) }
	s.behindMarketing(&setup)
	s.withLoad(&setup)
	s.withWholeCampaign(&setup)
	s.withMinimums(&setup)
	setup.Quiesce = cmp.Or(s.QuiesceLimit.D(), setup.Quiesce)
	return setup
}

// system returns the configuration that the schedule asks for, without what its faults and its marketing need.
func (s Schedule) system() (system System) {
	switch {
	case !s.DefaultSettings:
		system = FastSystem()
		if s.mayRemoveDeadLetters() {
			system.DLQSyncEvery = 2 * time.Second
		}
		system.Env = map[string]string{}
	case s.Monolith:
		system = MonolithdDefaults()
	default:
		system = NotifydDefaults()
	}
	system.ServiceTime = 0
	system.Proxies = s.breaksAServer() || s.Needs(faults.NeedsProxies)
	system.WatchReadiness = s.InTurn
	system.Backup = s.Backup
	system.OverLimit = s.OverLimit
	system.Monolith = s.Monolith
	system.WakeUps = s.WakeUps
	system.Login = s.Login
	system.OAuth = s.OAuth
	system.MailServices = 2
	if s.OneSender {
		system.MailServices = 1
	}
	system.BookingServices = system.MailServices
	system.BounceEmails = s.has(faults.ReportsName)
	if s.NoSweeper {
		maps.Copy(system.Env, WithoutSweeper())
	}
	s.withThresholds(&system)
	s.withConfiguration(&system)
	return system
}

// String describes the schedule in one line.
func (s Schedule) String() string {
	words := []string{s.describeCustomers()}
	if len(s.Notifications) > 0 {
		words = append(words, fmt.Sprintf("%d notifications", len(s.Notifications)))
	}
	if s.Marketing > 0 {
		words = append(words, fmt.Sprintf("%d marketing emails", s.Marketing))
	}
	if s.Attempts > 0 {
		words = append(words, fmt.Sprintf("attempts limited to %d", s.Attempts))
	}
	if s.SharedAddresses {
		words = append(words, "shared addresses")
	}
	if s.InTurn {
		words = append(words, "faults in turn")
	}
	for _, f := range s.Faults {
		words = append(words, f.String())
	}
	return strings.Join(words, "; ")
}
