// Package campaign accepts the emails of a marketing campaign: any number in one
// call. It also reads the lists of an import of suppressions.
//
// A list is read to its end and judged before anything is stored: an invalid line, or a doubt
// about who wants the email, refuses all of it. Then it is read again, in batches.
//
// For each batch the order is: insert the rows → publish a wake-up message for them
// (confirmed and mandatory) → mark the rows that an earlier call has inserted as published.
// Several batches are in progress at once. It guarantees:
//
//   - The call may be repeated, whole or in part, after any crash. A recipient has
//     one row per campaign, because its key derives from the campaign and the address
//     ([contract.CampaignKey]). The first repeat publishes the waiting rows again, which
//     the claim makes harmless, and later repeats do not. Once the retention has
//     deleted a row of the campaign, each call gets [delivery.ErrCampaignPurged].
//   - Memory is limited by the batches in progress, and eight bytes for each refusal in the list.
//     A long list waits in a temporary file.
//   - Inserted rows are published even if the caller disconnects.
//   - Emails that may be sent only later get no message here, but one from package
//     sendafter when they are due.
//   - A stopped campaign accepts no email (C-14). If the stop comes between this check
//     and the insert, the worker's claim respects it. The same holds for a suppressed address.
//
// Recipients and their data are not logged. An error names no recipient, and shows only the
// values of a column that is in doubt. The package must not import the AMQP or database client,
// nor net/http.
package campaign

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
	"uuid"

	"golang.org/x/sync/errgroup"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
	"mailproof/system/render"
)

// Crash points between two steps.
const (
	fpAfterRead    = "campaign.after-read"
	fpAfterInsert  = "campaign.after-insert"
	fpAfterPublish = "campaign.after-publish"
	fpAfterMark    = "campaign.after-stamp"
)

var (
	// ErrInvalid marks a request that must be corrected before it is repeated.
	ErrInvalid = errors.New("invalid campaign request")
	// ErrStopped is returned for a stopped campaign, which accepts no email.
	ErrStopped = errors.New("the campaign was stopped: use a new id")
	// ErrBody is returned if the lines could not be read to their end.
	ErrBody = errors.New("recipients not read to the end, send the whole list again: reading failed")
	// ErrTempFile is returned if a long list cannot be kept until it is judged.
	ErrTempFile = errors.New("a list of 8 MiB or more needs room in TMPDIR")
)

// LineError is an invalid line.
type LineError struct {
	Line   int    `json:"line"` // from 1
	Reason string `json:"reason"`
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Reason) }

// Reports counts, by event, what the mail provider reported about the emails of a
// campaign after it had accepted them.
type Reports interface {
	OfCampaign(ctx context.Context, id string) (map[string]int64, error)
}

type Config struct {
	Store   Store
	Reports Reports
	// Suppressions may be nil: the claim then is the first to leave a suppressed address out.
	Suppressions Suppressions
	Messages     wakeup.Publisher
	Retry        retry.Retrier
	Metrics      *metrics.Set
	Log          *slog.Logger
	// IsDataError names database errors that no repetition repairs. nil: none.
	IsDataError func(error) bool
	// Step bounds one step of one batch (insert, publish, mark): a caller
	// learns of a database or broker that is unavailable for longer than that.
	Step time.Duration
	// Batch is the emails of one insert at most, default those of one chunk. Window is the batches
	// in progress at once, default 2. A ticket waits behind them in the database.
	Batch, Window int
	// Templates that a campaign may use. nil: the built-in ones.
	Templates *render.Templates
	// UnsubscribeURL is stored with each email, so that the process that sends it need not have the setting.
	UnsubscribeURL string
	// Refusal is why the service's settings allow no campaign, or nil. A dry run checks its list all the same.
	Refusal error
	// Now is the clock, default time.Now.
	Now func() time.Time
}

// Service accepts, shows and stops campaigns.
type Service struct{ cfg Config }

func New(cfg Config) *Service {
	if cfg.Batch == 0 {
		cfg.Batch = failpoint.Value("campaign.batch", contract.MaxChunk)
	}
	if cfg.Window == 0 {
		cfg.Window = 2
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Service{cfg: cfg}
}

// Request is one call, or one of several, for a campaign's emails.
type Request struct {
	ID       string
	Template string // one of [render.Templates.Campaigns]
	// SendAfter and ExpiresAt bound when the emails of this call may be sent, by
	// the database's clock; nil: they do not. An email that waits past ExpiresAt
	// becomes EXPIRED and is not sent.
	SendAfter, ExpiresAt *time.Time
	// Lines is the list: JSON lines or a JSON array of [Line], CSV or TSV with a header, or
	// one address per line. Its content shows which.
	Lines io.Reader
	// Common has the value of each field that a line leaves empty.
	Common contract.CampaignData
	// Encoding of a list without a byte order mark, such as windows-1250. Empty: UTF-8.
	Encoding string
	// AddressColumn names the column of the addresses. Empty: it has a usual name.
	AddressColumn string
	// IgnoreColumns neither say who wants the email, nor fill a field.
	IgnoreColumns []string
	// SendIf has conditions such as "Status=paid". A row gets the email only if each column that they name has one
	// of its values, ignoring case. They replace what the column would mean by its name.
	SendIf []string
	// DryRun makes [Service.Send] only check the list.
	DryRun bool
	// Report, if not nil, is filled in by the call.
	Report *Report

	templates     *render.Templates
	onlyAddresses bool // see [AddressList]
}

// justExpired is how long ago an expiry may be: clocks differ, and a call may be repeated.
const justExpired = time.Minute

func (r Request) validate(now time.Time, n *notes) error {
	if err := contract.CheckCampaignID(r.ID); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if !slices.Contains(r.templates.Campaigns(), r.Template) {
		return fmt.Errorf("%w: unknown template %q, use one of: %s", ErrInvalid, r.Template, strings.Join(r.templates.Campaigns(), ", "))
	}
	if r.SendAfter != nil && r.ExpiresAt != nil && !r.SendAfter.Before(*r.ExpiresAt) {
		return fmt.Errorf("%w: the emails expire before they may be sent", ErrInvalid)
	}
	if r.ExpiresAt != nil && !r.ExpiresAt.After(now) {
		past := fmt.Sprintf("the expiry %s is in the past, so no email can be sent", r.ExpiresAt.Format(time.RFC3339))
		if now.Sub(*r.ExpiresAt) > justExpired {
			return fmt.Errorf("%w: %s", ErrInvalid, past)
		}
		n.add(past)
	}
	if c := r.Common; !utf8.ValidString(c.Headline + c.Text + c.Name + c.Locale + c.Link) {
		return fmt.Errorf("%w: a common field is not UTF-8", ErrInvalid)
	}
	if err := r.templates.CheckCommon(r.Common); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return nil
}

// Receipt counts the emails of a call: Read were read, New got a row, and Known had
// one before. After an error it covers what was done until then.
type Receipt struct {
	Campaign string `json:"campaign"`
	Read     int    `json:"read"`
	New      int    `json:"new"`
	Known    int    `json:"known"`
	// Suppressed addresses get no email; each counts once. Their rows are CANCELLED.
	Suppressed int `json:"suppressed,omitempty"`
	// OptedOut lines are skipped, because the list does not show that they may get marketing. They count as Read, and get no row.
	OptedOut int `json:"opted_out,omitempty"`
}

// Send accepts the emails of one call. After nil each of them has a row and, unless it
// is scheduled for later, a confirmed message. After [ErrInvalid] or a [LineError] nothing is stored. [ErrStopped]
// or the end of ctx leaves what came before it accepted in the same sense. After any other error some emails may wait
// for the sweeper, and repeating the call finishes them.
func (s *Service) Send(ctx context.Context, r Request) (Receipt, error) {
	r.templates = s.cfg.Templates
	if r.Report == nil {
		r.Report = &Report{}
	}
	if s.cfg.Refusal != nil && !r.DryRun {
		return Receipt{Campaign: r.ID}, fmt.Errorf("%w: %w", ErrInvalid, s.cfg.Refusal)
	}
	if s.cfg.Refusal != nil {
		r.Report.Warnings = append(r.Report.Warnings, "sending will be refused: "+s.cfg.Refusal.Error())
	}
	if r.DryRun {
		return check(ctx, r, s.cfg.Now(), s.cfg.Suppressions)
	}
	in := &intake{service: s, request: r, receipt: Receipt{Campaign: r.ID}}
	defer in.notes.writeTo(r.Report)
	if err := r.validate(s.cfg.Now(), &in.notes); err != nil {
		return in.receipt, err
	}
	err := in.run(ctx)
	receipt := in.receipt
	s.cfg.Metrics.Campaign("new", receipt.New)
	s.cfg.Metrics.Campaign("known", receipt.Known)
	log := s.cfg.Log.With("campaign", r.ID, "read", receipt.Read, "new", receipt.New, "known", receipt.Known, "suppressed", receipt.Suppressed,
		"opted_out", receipt.OptedOut)
	if doubt, ok := errors.AsType[valuesError](err); ok {
		log.Warn("campaign not accepted", "error", doubt.text)
		return receipt, err
	}
	if err != nil && receipt.Read == 0 {
		log.Warn("campaign not accepted", "error", err)
		return receipt, err
	}
	if err != nil {
		log.Warn("campaign accepted in part", "error", err)
		return receipt, err
	}
	log.Info("campaign accepted")
	return receipt, nil
}

// Stop sets the flag that each claim of the campaign's emails reads. It may be
// repeated.
func (s *Service) Stop(ctx context.Context, id string) error {
	if err := contract.CheckCampaignID(id); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if err := s.step(ctx, "stop campaign", func(ctx context.Context) error { return s.cfg.Store.StopCampaign(ctx, id) }); err != nil {
		return err
	}
	s.cfg.Log.Warn("campaign stopped", "campaign", id)
	return nil
}

// Show counts a campaign's emails.
func (s *Service) Show(ctx context.Context, id string) (State, error) {
	if err := contract.CheckCampaignID(id); err != nil {
		return State{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	var c delivery.CampaignState
	var reports map[string]int64
	err := s.step(ctx, "count campaign", func(ctx context.Context) error {
		var err error
		if c, err = s.cfg.Store.Campaign(ctx, id); err != nil {
			return err
		}
		reports, err = s.cfg.Reports.OfCampaign(ctx, id)
		return err
	})
	state := stateOf(id, c)
	state.Reports = reports
	return state, err
}

// step repeats f until it succeeds or its time is over.
func (s *Service) step(ctx context.Context, duty string, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Step)
	defer cancel()
	if err := s.cfg.Retry.Do(ctx, duty, s.isFinal, f); err != nil {
		return fmt.Errorf("%s: %w", duty, err)
	}
	return nil
}

// isFinal reports an error that no repetition repairs.
func (s *Service) isFinal(err error) bool {
	isDataError := s.cfg.IsDataError != nil && s.cfg.IsDataError(err)
	return isDataError || errors.Is(err, delivery.ErrCampaignPurged)
}

// intake is one call in progress.
type intake struct {
	service *Service
	request Request
	notes   notes
	began   uuid.UUID // the ids of rows are ordered by time

	mu         sync.Mutex
	receipt    Receipt
	suppressed distinct
}

// run judges the list, and then stores it.
func (in *intake) run(ctx context.Context) error {
	if err := in.refuseStopped(ctx); err != nil {
		return err
	}
	if err := in.refusePurged(ctx); err != nil {
		return err
	}
	spool, err := newSpool(in.request.Lines)
	if err != nil {
		return err
	}
	defer spool.close()
	list := wholeList{request: in.request, spool: spool}
	if _, err := list.judge(ctx, &in.notes, func(Line) {}); err != nil {
		return err
	}
	lines, err := list.open(ctx, &notes{}) // the judge has noted its warnings
	if err != nil {
		return err
	}
	return in.store(ctx, lines)
}

// store reads the lines and hands batches on.
func (in *intake) store(ctx context.Context, lines *lines) error {
	in.began = uuid.NewV7()
	// Finish the batches that were read, even if the caller disconnects. Each step has
	// its own time limit.
	group, carry := errgroup.WithContext(context.WithoutCancel(ctx))
	group.SetLimit(in.service.cfg.Window)
	pace := pace{store: in.service.cfg.Store}
	var readErr error
	for readErr == nil && carry.Err() == nil {
		var batch []Line
		batch, readErr = lines.batch(in.service.cfg.Batch)
		if len(batch) == 0 {
			continue
		}
		in.count(func(r *Receipt) { r.Read += len(batch) })
		failpoint.At(fpAfterRead)
		done := make(chan struct{})
		group.Go(func() error {
			defer close(done)
			return retry.Safely(func() error { return in.accept(carry, batch) })
		})
		pace.giveWay(carry, done)
	}
	in.count(func(r *Receipt) {
		r.Read += lines.optedOut
		r.OptedOut = lines.optedOut
	})
	// The error of a batch is more useful than the end of the lines.
	if err := group.Wait(); err != nil {
		return err
	}
	if errors.Is(readErr, io.EOF) {
		return nil
	}
	return readErr
}

func (in *intake) count(f func(*Receipt)) {
	in.mu.Lock()
	defer in.mu.Unlock()
	f(&in.receipt)
}

func (in *intake) refuseStopped(ctx context.Context) error {
	var at *time.Time
	err := in.service.step(ctx, "check whether the campaign is stopped", func(ctx context.Context) error {
		var err error
		at, err = in.service.cfg.Store.CampaignStopped(ctx, in.request.ID)
		return err
	})
	if err == nil && at != nil {
		err = ErrStopped
	}
	return err
}

// refusePurged asks once. If the first row is deleted during the call, the insert refuses.
func (in *intake) refusePurged(ctx context.Context) error {
	var purged bool
	err := in.service.step(ctx, "check whether the campaign is purged", func(ctx context.Context) (err error) {
		purged, err = in.service.cfg.Store.CampaignPurged(ctx, in.request.ID)
		return err
	})
	if err == nil && purged {
		err = delivery.ErrCampaignPurged
	}
	return err
}

// accept carries one batch: insert → publish → mark as published.
func (in *intake) accept(ctx context.Context, batch []Line) error {
	if ctx.Err() != nil {
		return ctx.Err() // another batch failed
	}
	if err := in.refuseStopped(ctx); err != nil {
		return err
	}
	known, messages, err := in.insert(ctx, batch)
	if err != nil {
		return err
	}
	failpoint.At(fpAfterInsert)
	if len(messages) == 0 {
		return nil
	}
	if err := in.publish(ctx, messages); err != nil {
		return err
	}
	failpoint.At(fpAfterPublish)
	if err := in.mark(ctx, known); err != nil {
		return err
	}
	failpoint.At(fpAfterMark)
	return nil
}

func (in *intake) mark(ctx context.Context, ids []uuid.UUID) error {
	if len(ids) == 0 {
		return nil
	}
	return in.service.step(ctx, "mark rows as published", func(ctx context.Context) error { return in.service.cfg.Store.MarkPublished(ctx, ids) })
}

const toCorrect = ". If the list only names it twice, there is nothing to do. To correct a campaign, stop it and use a new id"

// madeHere reports whether a row was made while this call ran. It only chooses the words of a warning.
func (in *intake) madeHere(id uuid.UUID) bool {
	return in.began.Compare(id) < 0 && id.Compare(uuid.NewV7()) < 0
}

// insert makes the rows that are missing. It returns the ids to mark, and the messages of all rows that need one.
// A new row gets no mark, because that rewrites the row and its index entries only to spare a repeat a harmless message.
func (in *intake) insert(ctx context.Context, batch []Line) ([]uuid.UUID, []amqp.Message, error) {
	rows := make([]delivery.NewRow, len(batch))
	for i, l := range batch {
		var err error
		if rows[i], err = in.row(l); err != nil {
			return nil, nil, err
		}
	}
	made, err := in.leaveOutSuppressed(ctx, rows)
	if err != nil {
		return nil, nil, err
	}
	var found []delivery.Inserted
	err = in.service.step(ctx, "insert rows", func(ctx context.Context) error {
		var err error
		found, err = in.service.cfg.Store.Insert(ctx, rows)
		if err == nil && len(found) != len(rows) {
			err = fmt.Errorf("insert returned results for %d of %d rows", len(found), len(rows))
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	var ids []uuid.UUID
	var woken []delivery.Row
	noted := map[uuid.UUID]bool{} // a recipient may be listed twice in a batch
	for i, f := range found {
		if f.New {
			made++
		}
		if f.OtherContent && in.madeHere(f.ID) {
			in.notes.line(batch[i].number, "the list names this address twice, with another text or name: it gets one email, and this line is not used")
		} else if f.OtherContent {
			in.notes.line(batch[i].number, "this address already has an email with another text or name in this campaign, which was not changed"+toCorrect)
		}
		if f.OtherTime {
			in.notes.line(batch[i].number, "this address already has an email with another time to send or to expire in this campaign, which was not changed"+toCorrect)
		}
		if f.NeedsMessage() && !noted[f.ID] {
			noted[f.ID] = true
			woken = append(woken, rows[i].Inserted(f.ID))
			if !f.New {
				ids = append(ids, f.ID)
			}
		}
	}
	in.count(func(r *Receipt) { r.New += made; r.Known += len(batch) - made })
	return ids, wakeup.Messages(woken), nil
}

func (in *intake) row(l Line) (delivery.NewRow, error) {
	payload, err := marshal(contract.CampaignMail{Template: in.request.Template, Data: l.Data, UnsubscribeURL: in.service.cfg.UnsubscribeURL})
	if err != nil {
		return delivery.NewRow{}, err
	}
	key := contract.CampaignKey(in.request.ID, l.To)
	return delivery.NewRow{
		// There is no event, so the key is also the event id.
		DedupeKey: key, EventID: key, CampaignID: in.request.ID,
		Type: contract.Marketing, Channel: contract.Email, Recipient: l.To, Payload: payload, Generation: 1,
		SendAfter: in.request.SendAfter, ExpiresAt: in.request.ExpiresAt,
	}, nil
}

func (in *intake) publish(ctx context.Context, messages []amqp.Message) error {
	ctx, cancel := context.WithTimeout(ctx, in.service.cfg.Step)
	defer cancel()
	if err := in.service.cfg.Messages.Publish(ctx, messages...); err != nil {
		return fmt.Errorf("publish %d messages: %w", len(messages), err)
	}
	return nil
}
