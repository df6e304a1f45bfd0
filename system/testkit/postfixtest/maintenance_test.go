//go:build postfix

package postfixtest

import (
	"cmp"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

const (
	// outage is over a minute by enough for the first email to fail and for the alert to be stored.
	outage = 85 * time.Second
	// loginBackoff is "a probe's backoff" of docs/system/delays.md, after a rejected login or sender.
	loginBackoff = time.Minute
	// slowLookup is longer than the 10 s after which an email leaves a silent server, if there is another.
	slowLookup = 12 * time.Second
	// shortIdle is less than the time between two emails.
	shortIdle = 3 * time.Second

	year = 365 * 24 * time.Hour
)

// event is one row of the table.
type event struct {
	name  string
	begin func(*site)
	// down is how long the server then accepts no email, until repair is called.
	down   time.Duration
	repair func(*site)

	every    time.Duration // between two emails; 0 means 5 s
	firewall bool          // the service reaches Postfix through one
	excused  time.Duration // a wait after the recovery that docs/system/delays.md names, other than a retry delay
	// costsAttempts: emails reach the retry delay of 5 minutes, so the row should start early.
	costsAttempts bool
}

// A reload lets open sessions go on with the old settings, and a trickle of emails keeps them open. So a mistake
// comes with a restart, which makes it an outage, and is repaired with a reload, which is the harder case.
var events = []event{
	{name: "reload", begin: reload},
	{name: "restart", begin: stop, down: 3 * time.Second, repair: start},
	{name: "stopped", begin: stop, down: outage, repair: start},
	{
		name:   "machine-paused",
		begin:  func(s *site) { s.postfix.signalAll(syscall.SIGSTOP) },
		down:   outage,
		repair: func(s *site) { s.postfix.signalAll(syscall.SIGCONT) },
	},
	{name: "idle-timeout-lowered", begin: restartWith("smtpd_timeout", "3s")},

	// The services close a connection after 30 idle seconds, so here each email meets the new certificate.
	{name: "certificate-renewed", begin: renewCertificate, every: 35 * time.Second},
	{
		name: "certificate-expired",
		begin: func(s *site) {
			s.postfix.installCertificate(-time.Hour)
			s.postfix.restart()
		},
		down:   outage,
		repair: renewCertificate,
	},
	{
		name:   "certificate-missing",
		begin:  restartWith("smtpd_tls_chain_files", "$config_directory/missing.pem"),
		down:   outage,
		repair: reloadWithout("smtpd_tls_chain_files"),
	},

	{
		name:  "password-changed",
		begin: changePassword,
		down:  outage,
		repair: func(s *site) {
			s.service.stop()
			s.service.settings["SMTP_PASSWORD"] = newPassword
			s.service.start()
		},
	},
	{
		name:    "password-changed-back",
		begin:   changePassword,
		down:    outage,
		repair:  func(s *site) { s.postfix.setPassword(oldPassword) },
		excused: loginBackoff,
	},
	{
		name:    "relaying-denied",
		begin:   restartWith("smtpd_relay_restrictions", "reject_unauth_destination"),
		down:    outage,
		repair:  reloadWithout("smtpd_relay_restrictions"),
		excused: loginBackoff,
	},
	{
		name:          "restriction-mistyped",
		begin:         restartWith("smtpd_sender_restrictions", "reject_non_fqdn_sneder"),
		down:          outage,
		repair:        reloadWithout("smtpd_sender_restrictions"),
		costsAttempts: true,
	},
	{
		name:          "header-checks-missing",
		begin:         restartWith("header_checks", "regexp:$config_directory/missing"),
		down:          outage,
		repair:        reloadWithout("header_checks"),
		costsAttempts: true,
	},
	{
		name:   "disk-full",
		begin:  func(s *site) { s.postfix.fillDisk() },
		down:   outage,
		repair: func(s *site) { s.postfix.freeDisk() },
	},

	{name: "milter-restarts", begin: func(s *site) { s.milter.restart() }, every: 15 * time.Second},
	{name: "milter-stops", begin: stopMilter, down: outage, repair: startMilter},
	{name: "policy-restarts", begin: func(s *site) { s.policy.restart() }},
	{name: "policy-stops", begin: stopPolicy, down: outage, repair: startPolicy, costsAttempts: true},
	{name: "policy-stops-quiet-shop", begin: stopPolicy, down: outage, repair: startPolicy, costsAttempts: true, every: 20 * time.Second},
	{name: "policy-slow", begin: func(s *site) { s.policy.delay.Store(int64(slowLookup)) }, excused: slowLookup},

	{name: "firewall-drops-idle", firewall: true, begin: func(s *site) { s.firewall.forget(dropping) }},
	{name: "firewall-resets-idle", firewall: true, begin: func(s *site) { s.firewall.forget(resetting) }},
	{
		name:     "firewall-drops-all",
		firewall: true,
		begin:    func(s *site) { s.firewall.block() },
		down:     outage,
		repair:   func(s *site) { s.firewall.unblock() },
	},
}

func reload(s *site)      { s.postfix.reload() }
func stop(s *site)        { s.postfix.stop() }
func start(s *site)       { s.postfix.start() }
func stopMilter(s *site)  { s.milter.stop() }
func startMilter(s *site) { s.milter.start() }
func stopPolicy(s *site)  { s.policy.stop() }
func startPolicy(s *site) { s.policy.start() }

func renewCertificate(s *site) {
	s.postfix.installCertificate(year)
	s.postfix.reload()
}

func changePassword(s *site) {
	s.postfix.setPassword(newPassword)
	s.postfix.restart()
}

func restartWith(setting, value string) func(*site) {
	return func(s *site) {
		s.postfix.changed[setting] = value
		s.postfix.restart()
	}
}

func reloadWithout(setting string) func(*site) {
	return func(s *site) {
		delete(s.postfix.changed, setting)
		s.postfix.reload()
	}
}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

// maxRunning rows take about half a core, most of it for the services' idle polling.
const maxRunning = 20

// TestMaintenance starts the rows one after the other and the longest first, which t.Parallel cannot do.
// So their emails and restarts do not all fall into the same second.
func TestMaintenance(t *testing.T) {
	require.NotEmpty(t, root, "run make postfix-maintenance")
	prepareServers(t)
	authority := newAuthority(t)

	var results []*result
	for _, e := range events {
		results = append(results, &result{event: e, program: "notifyd"}, &result{event: e, program: "monolithd"})
	}
	var rows errgroup.Group
	rows.SetLimit(maxRunning)
	for _, r := range slices.SortedStableFunc(slices.Values(results), longestFirst) {
		ready := make(chan struct{})
		setReady := sync.OnceFunc(func() { close(ready) })
		rows.Go(func() error {
			defer setReady() // also if the row is not selected, or fails to start
			r.passed = t.Run(r.event.name+"/"+r.program, func(t *testing.T) {
				r.selected = true
				s := newSite(t, r.event, r.program, authority)
				setReady()
				r.timeline = s.play(r.event, cmp.Or(r.event.every, 5*time.Second))
				s.collect(r)
				r.check(t)
			})
			return nil
		})
		<-ready
	}
	require.NoError(t, rows.Wait())
	require.NoError(t, printTable(os.Stdout, results))
}

func longestFirst(a, b *result) int {
	if a.event.costsAttempts == b.event.costsAttempts {
		return cmp.Compare(b.event.down, a.event.down)
	}
	if a.event.costsAttempts {
		return -1
	}
	return 1
}
