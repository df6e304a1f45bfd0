package search

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/internal/docgen"
)

// threshold is a set of constants of one package that decide together, and the fault that crosses them.
type threshold struct {
	constants string // their names. One that is lowered where it is used is followed by "=" and its name in a schedule
	decides   string
	fault     string // its witness is required, as of every fault
}

// thresholds has every numeric constant of these packages under system/.
var thresholds = map[string][]threshold{
	"dispatch/scheduler": {
		{constants: "stallTimeout headStart", decides: "emails leave a primary that accepts nothing", fault: faults.PrimaryStalls},
		{constants: "maxSilence slowAfter lateAfter", decides: "an attempt or a dial is slow, and then given up", fault: faults.PrimaryStalls},
		{constants: "failureMemory=scheduler.failure-memory tidyEvery", decides: "idle breakers and capacity are forgotten", fault: faults.PrimaryStalls},
		{constants: "urgentWait", decides: "an urgent email leaves a busy primary; others do after `BACKUP_AFTER`", fault: faults.PrimaryBusy},
		{constants: "throttlesTripAfter throttlesFailAfter=scheduler.throttles-fail-after probeHeadStart", decides: "throttles trip a breaker, and count as a failure", fault: faults.PrimaryThrottles},
		{constants: "failuresToTrip firstRepeat maxDoublings restartTime", decides: "a lane pauses, and reports an outage", fault: "mail-server-down"},
		{constants: "unreachableAfter", decides: "a lane withdraws", fault: faults.InstanceRefused},
		{constants: "firstRedial maxShortPause headroomPerRise campaignGrowth", decides: "a lane finds a limit of connections", fault: faults.ConnectionsScarce},
		{constants: "yieldEvery yieldFor", decides: "a lane closes connections for a more urgent one", fault: faults.ConnectionsScarce},
		{constants: "domainStallTimeout failingDomainKeptFor maxBlockingTime keptFor maxPostponing", decides: "the emails of a failing domain are postponed", fault: faults.DomainSilent},
		{constants: "oneDomainFailsAfter maxRemembered=scheduler.remembered-recipients", decides: "the failures of one domain are weighed", fault: faults.DomainSilent},
		{constants: "latencySamples slowFactor", decides: "a domain is slower than the others", fault: runner.FaultDomain},
		{constants: "minServerTime minServerShare growEvery maxGrowth", decides: "a lane grows at a slow server", fault: "reply-late"},
		{constants: "quickWithin", decides: "a saturated lane claims nothing ahead at a slow server", fault: "reply-late"},
		{constants: "backlogAfter backlogGrowth backlogSize", decides: "a lane grows under a backlog of tickets", fault: "mail-server-down"},
		{constants: "trialLasts firstIgnore maxIgnore peerRedialsWithin peerDialVouchesFor", decides: "a process stops closing connections for another", fault: faults.InstanceCutOff},
		{constants: "probeKeptFor", decides: "a withdrawn lane gives its probe back", fault: faults.InstanceDenied},
		{constants: "failedLoginWait", decides: "emails leave a primary at which only new logins fail", fault: faults.PrimaryLoginsFail},
		{constants: "riskyProbeAfter", decides: "an email turns from a silent backup to the primary", fault: faults.BothProvidersStall},
		{constants: "strikesToLeave strikesToBlame throttlesToRefuse", decides: "one recipient is blamed for its throttles", fault: faults.RecipientThrottled},
	},
	"dispatch/failover": {
		{constants: "MinBackupAfter", decides: "the shortest turn at the primary", fault: faults.PrimaryBusy},
		{constants: "idleEvery syncEvery", decides: "the backup is probed, and a failover is reported", fault: faults.PrimaryStalls},
		{constants: "rejectedEvery", decides: "a backup that rejects the login is probed again", fault: faults.BackupRejectsLogin},
		{constants: "syncTimeout", decides: "the operator's choice is not read", fault: "mail-database-stalled"},
		{constants: "incidentGap", decides: "a second failover raises a second alert", fault: "provider-fails"},
	},
	"dispatch/budget": {
		{constants: "headroom slack batchEvery headStart maxLag replyDelay refreshEvery ticketPoll", decides: "permits are spaced under a stated rate", fault: faults.RateReached},
		{constants: "sample fewestMeasured cellWidth briskRate minPatience maxLagAtLearnedLimit roundedThrottle peerPoll alertAfter", decides: "a rate is learned from throttles, and shared", fault: faults.ProviderRate},
		{constants: "shortThrottle minProbeGap maxTicketProbeGap maxTicketGap slowestTickets ticketsAhead slowest", decides: "tickets probe a provider that keeps throttling", fault: faults.PrimaryThrottles},
		{constants: "peerLife storeTimeout aloneFor", decides: "a process goes on without the shared state", fault: "mail-database-stalled"},
		{constants: "maxProbeGap longestWindow remembered maxPatience uselessCuts uselessFor fastest incidentGap", decides: "a learned rate is raised or dropped", fault: faults.ThrottlesAtRandom},
		{constants: "accountProbeGap accountPause", decides: "an account pauses after an accepted email has failed", fault: faults.AccountFailsLate},
		{constants: "failingProbeGap activeFor", decides: "a sender of SMS pauses, and an idle process stops reading the state", fault: faults.SMSSenderFails},
		{constants: "day dayCell", decides: "marketing waits for the daily quota, which renews", fault: faults.QuotaRenews},
	},
	"intake/backlog": {
		{constants: "inspectAfter idleInterval busyInterval maxReadings=gate.readings progressTimeout=gate.stall-timeout", decides: "scheduled emails wait for a group that commits nothing", fault: queueStopped},
		{constants: "outageAfter responseTimeout keptTimeout askAgainAfter", decides: "a silent Kafka counts as an outage", fault: "kafka-unreachable"},
		{constants: "pollInterval pingInterval", decides: "a process that starts waits for the unread events", fault: "mail-service-down"},
		{constants: "totalTimeout", decides: "that wait ends in any case", fault: faults.BacklogOutlastsStart},
	},
}

// notThresholds are the other numeric constants.
var notThresholds = []string{"Never", "Urgent", "maxLabel", "maxName", "keptPrefix", "urgentLead"}

// number is the value of a constant.
type number struct {
	constant.Value
	isDuration bool
	loweredAs  string // if its declaration is a call of failpoint.Value
}

func duration(d time.Duration) number {
	return number{Value: constant.MakeInt64(int64(d)), isDuration: true}
}

func (n number) duration() time.Duration {
	nanoseconds, _ := constant.Int64Val(constant.ToInt(n.Value))
	return time.Duration(nanoseconds)
}

func (n number) String() string {
	if n.isDuration {
		return n.duration().String()
	}
	return n.Value.String()
}

// declarations are the package-level constants and variables of a package, by name.
type declarations map[string]ast.Expr

// declarationsOf reads them from the source, because the harness imports nothing of the system.
func declarationsOf(t *testing.T, folder string) declarations {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("../../system", folder, "*.go"))
	require.NoError(t, err)
	declared := declarations{}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		require.NoError(t, err)
		for _, decl := range file.Decls {
			if block, ok := decl.(*ast.GenDecl); ok && (block.Tok == token.CONST || block.Tok == token.VAR) {
				declared.add(block)
			}
		}
	}
	return declared
}

// numbers returns the numeric ones, in a run that lowers these constants.
func (declared declarations) numbers(lowered map[string]string) map[string]number {
	numbers := map[string]number{}
	for name, expr := range declared {
		n := declared.evaluate(expr, lowered)
		if n.Kind() != constant.Unknown && n.Kind() != constant.String && !slices.Contains(notThresholds, name) {
			numbers[name] = n
		}
	}
	return numbers
}

func (declared declarations) add(block *ast.GenDecl) {
	for _, spec := range block.Specs {
		values := spec.(*ast.ValueSpec)
		for i, expr := range values.Values {
			declared[values.Names[i].Name] = expr
		}
	}
}

func (declared declarations) evaluate(expr ast.Expr, lowered map[string]string) number {
	units := map[string]time.Duration{"Millisecond": time.Millisecond, "Second": time.Second, "Minute": time.Minute, "Hour": time.Hour}
	switch e := expr.(type) {
	case *ast.BasicLit:
		return number{Value: constant.MakeFromLiteral(e.Value, e.Kind, 0)}
	case *ast.Ident:
		return declared.evaluate(declared[e.Name], lowered)
	case *ast.SelectorExpr:
		if unit, ok := units[e.Sel.Name]; ok {
			return duration(unit)
		}
	case *ast.BinaryExpr:
		x, y := declared.evaluate(e.X, lowered), declared.evaluate(e.Y, lowered)
		return number{Value: constant.BinaryOp(x.Value, e.Op, y.Value), isDuration: x.isDuration || y.isDuration}
	case *ast.CallExpr:
		if types.ExprString(e.Fun) != "failpoint.Value" {
			break
		}
		name := strings.Trim(types.ExprString(e.Args[0]), `"`)
		n := declared.evaluate(e.Args[1], lowered)
		if d, err := time.ParseDuration(lowered[name]); err == nil {
			n = duration(d)
		}
		n.loweredAs = name
		return n
	}
	return number{Value: constant.MakeUnknown()}
}

// parts returns the names of the constants, and for each its name in a schedule or "".
func (th threshold) parts() (names []string, lowered map[string]string) {
	lowered = map[string]string{}
	for part := range strings.FieldsSeq(th.constants) {
		name, inSchedule, _ := strings.Cut(part, "=")
		names = append(names, name)
		lowered[name] = inSchedule
	}
	return names, lowered
}

func TestEveryThresholdOfTheSendingSideIsListed(t *testing.T) {
	t.Parallel()
	for folder, rows := range thresholds {
		var listed []string
		for _, th := range rows {
			names, _ := th.parts()
			listed = append(listed, names...)
		}
		require.ElementsMatch(t, slices.Collect(maps.Keys(declarationsOf(t, folder).numbers(nil))), listed, folder)
	}
}

// isCrossedIn reports that the schedule has the fault, and that this outlasts each of the timers.
func (th threshold) isCrossedIn(s runner.Schedule, declared declarations) bool {
	var longest time.Duration
	numbers := declared.numbers(kind(th.fault).Constants)
	names, lowered := th.parts()
	for _, name := range names {
		if n := numbers[name]; n.isDuration {
			longest = max(longest, cmp.Or(s.Timers[cmp.Or(lowered[name], n.loweredAs)].D(), n.duration()))
		} else if lowered[name] != "" && s.BatchSizes[lowered[name]] == 0 {
			return false
		}
	}
	return slices.ContainsFunc(s.Faults, func(f runner.Scheduled) bool {
		return f.Name == th.fault && f.Delay == 0 && cmp.Or(kind(f.Name).Lasts, f.Lasts.D()) >= longest
	})
}

func TestEverySeedCrossesEachThresholdInSomeGroup(t *testing.T) {
	t.Parallel()
	for seed := range uint64(5) {
		all := groupsOf(t, seed)
		for folder, rows := range thresholds {
			declared := declarationsOf(t, folder)
			for _, th := range rows {
				isCrossed := slices.ContainsFunc(all, func(s runner.Schedule) bool {
					hasFailover := s.Backup || folder != "dispatch/failover"
					return hasFailover && th.isCrossedIn(s, declared)
				})
				require.True(t, isCrossed, "%s of %s with seed %d", th.constants, folder, seed)
			}
		}
	}
}

func TestDocsListTheThresholdsOfTheSendingSide(t *testing.T) {
	t.Parallel()
	crossed := docgen.Header("package", "what happens", "constants", "fault")
	for _, folder := range slices.Backward(slices.Sorted(maps.Keys(thresholds))) {
		numbers := declarationsOf(t, folder).numbers(nil)
		for _, th := range thresholds[folder] {
			var values []string
			names, lowered := th.parts()
			for _, name := range names {
				value := fmt.Sprint(docgen.Code(name), " ", numbers[name])
				as := cmp.Or(lowered[name], numbers[name].loweredAs)
				if to := kind(th.fault).Constants[as]; to != "" {
					value += ", lowered to " + to
				} else if as != "" {
					value += ", lowered as " + docgen.Code(as)
				}
				values = append(values, value)
			}
			crossed += docgen.Row(path.Base(folder), th.decides, strings.Join(values, "; "), docgen.Code(th.fault))
		}
	}
	docgen.Block(t, "../../docs/harness/thresholds.md", "crossed", crossed)
}

func TestFaultsAreAimedAtTheCustomersWithASecondCondition(t *testing.T) {
	t.Parallel()
	replies := slices.IndexFunc(groups, func(g group) bool { return g.faults == faults.GroupReplies })
	for seed := range uint64(5) {
		s := groupsOf(t, seed)[replies]
		lost := s.Faults[slices.IndexFunc(s.Faults, func(f runner.Scheduled) bool { return f.Name == faults.ReplyLostName })]
		aimedAt := slices.DeleteFunc(slices.Clone(s.Customers), func(b runner.Booking) bool { return !slices.Contains(lost.AimedAt, b.Recipient) })
		require.True(t, slices.ContainsFunc(aimedAt, cancelsBeforeRetry), "seed %d", seed)
		require.True(t, slices.ContainsFunc(aimedAt, func(b runner.Booking) bool { return b.Phone != "" }), "seed %d", seed)
	}
}
