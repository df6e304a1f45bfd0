package benchmarks

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/procfs"

	"mailproof/harness/evidence"
	"mailproof/harness/targets"
)

const (
	campaignID = "flood"
	// campaignDomain is that of all recipients of marketing emails.
	campaignDomain = "@campaign.test"
)

// readers are the n recipients from number first on.
func readers(first, n int) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := first; i < first+n && yield(fmt.Sprintf("reader%06d%s", i, campaignDomain)); i++ {
		}
	}
}

// unlimited starts the system without a rate limit for marketing.
func (r *runner) unlimited(c systemConfig) startSender {
	env := noRateLimit()
	maps.Copy(env, c.env)
	c.name, c.env = "campaign", env
	return func(ctx context.Context) (sender, error) { return r.start(ctx, c) }
}

// measureCampaign counts from the call until the mail server has accepted the last email.
func (r *runner) measureCampaign(ctx context.Context, start startSender, n int) (_ Work, err error) {
	s, err := start(ctx)
	if err != nil {
		return Work{}, err
	}
	defer func() { err = errors.Join(err, s.stop(ctx)) }()
	work, err := r.measure("campaign", n, s.programs(), func() error {
		if err := s.campaign(ctx, n); err != nil {
			return err
		}
		return awaitStored(ctx, s, n)
	})
	if err != nil {
		return work, err
	}
	work.Connections = s.connections()
	for _, pid := range s.programs()["notifyd"] {
		peak, err := peakMemory(pid)
		if err != nil {
			return work, err
		}
		work.PeakBytes += peak
	}
	return work, nil
}

// awaitStored waits until the mail server has accepted n emails, while it accepts any.
func awaitStored(ctx context.Context, s interface{ stored() int }, n int) error {
	const stall = time.Minute
	for {
		before := s.stored()
		err := await(ctx, pollEvery, stall, func() (bool, error) { return s.stored() >= n, nil })
		switch {
		case err != nil || s.stored() >= n:
			return err
		case s.stored() == before:
			return fmt.Errorf("%d of %d emails arrived, and none for %s", before, n, stall)
		}
	}
}

func peakMemory(pid int) (uint64, error) {
	process, err := procfs.NewProc(pid)
	if err != nil {
		return 0, err
	}
	status, err := process.NewStatus()
	return status.VmHWM, err
}

// campaign asks for n more marketing emails and returns when the system has stored them.
func (s *system) campaign(ctx context.Context, n int) error {
	result, outcome, err := s.Campaigns.Submit(ctx, targets.CampaignRequest{ID: campaignID, Recipients: readers(s.submitted, n)})
	if s.submitted += n; err == nil && (outcome != evidence.OpOK || result.New != n) {
		err = fmt.Errorf("campaign of %d emails: outcome %s, %d new", n, outcome, result.New)
	}
	return err
}

// programs returns the ids of the system's processes by program.
func (s *system) programs() map[string][]int { return programsOf(s) }

func programsOf(s targets.Target) map[string][]int {
	pids := map[string][]int{}
	for _, p := range s.Processes() {
		program, _, _ := strings.Cut(p.Name(), "-")
		pids[program] = append(pids[program], p.PID())
	}
	return pids
}

func (s *system) killAndStart(ctx context.Context) error {
	processes := s.Processes()
	return processes[len(processes)-1].Restart(ctx) // bookingd comes first
}

func (s *system) unfinished(ctx context.Context) (working int, unknown []string, err error) {
	databases := s.Databases()
	err = ask(ctx, databases[len(databases)-1].URL, `SELECT count(*) FILTER (WHERE status IN ('PENDING', 'SENDING', 'FAILED')),
		array_agg(recipient) FILTER (WHERE status = 'UNKNOWN') FROM notifications`, &working, &unknown)
	return working, unknown, err
}

// ask reads one row.
func ask(ctx context.Context, database, query string, into ...any) error {
	conn, err := pgx.Connect(ctx, database)
	if err != nil {
		return err
	}
	return errors.Join(conn.QueryRow(ctx, query).Scan(into...), conn.Close(ctx))
}

// execute runs one statement on a connection of its own.
func execute(ctx context.Context, database, statement string) error {
	conn, err := pgx.Connect(ctx, database)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, statement)
	return errors.Join(err, conn.Close(ctx))
}

// rateOf is the number of emails per second.
func rateOf(works []Work) Spread {
	return spreadOver(works, Work.PerSecond)
}

func spreadOver[T any](works []T, figure func(T) float64) Spread {
	figures := make([]float64, len(works))
	for i, w := range works {
		figures[i] = figure(w)
	}
	return spreadOf(figures...)
}
