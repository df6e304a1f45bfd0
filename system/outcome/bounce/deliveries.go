package bounce

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/copies"
	"mailproof/system/outcome/feedback"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/platform/logging"
)

const sqlAttempted = `-- attempted
SELECT dedupe_key, id, type, status, recipient, unsettled, created_at FROM notifications WHERE dedupe_key = ANY($1::text[]) AND token > 0`

// recordDeliveries applies the deliveries and acceptances of one request together. They share one read. For an email
// that is SENT, an acceptance writes nothing, and neither does a delivery of marketing.
func (h handler) recordDeliveries(ctx context.Context, reports []report) error {
	s := h.service
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	if err := s.Load(ctx); err != nil {
		return err
	}
	secret, refs, keys := s.secret.Load(), make([]reference, len(reports)), make([]string, len(reports))
	for i, r := range reports {
		refs[i], _ = secret.find(r.refs) // no row has the empty key
		keys[i] = refs[i].key
	}
	selected, _ := s.DB.Query(ctx, sqlAttempted, keys) // ForEachRow returns its error
	rows, n := map[string]delivery.Row{}, delivery.Row{}
	keep := func() error { rows[n.DedupeKey] = n; return nil }
	if _, err := pgx.ForEachRow(selected, []any{&n.DedupeKey, &n.ID, &n.Type, &n.Status, &n.Recipient, &n.Unresolved, &n.CreatedAt}, keep); err != nil {
		return err
	}
	var arrived []copies.Copy
	for i, r := range reports {
		isRecipient := func(to string) bool { return secret.tag(to) == refs[i].tag }
		row, found := rows[keys[i]]
		if keyWasReused := row.Recipient != "" && !isRecipient(row.Recipient); !found || keyWasReused {
			h.count(slog.LevelDebug, resendhook.Ignored, "delivery ignored: it quotes no stored email")
			continue
		}
		if r.kind == feedback.Accepted && feedback.MayPredate(r.date, row.CreatedAt, s.Retention) {
			h.count(slog.LevelWarn, resendhook.Ignored, feedback.IgnoredForItsDate, logging.DedupeKey, row.DedupeKey, "date", r.date, "created_at", row.CreatedAt)
			continue
		}
		// A row that is settled passes, so that the acceptance is counted as known or as a conflict.
		awaitsFirstCopy := row.Status.Waiting() && row.Unresolved == 0
		if r.kind == feedback.Accepted && awaitsFirstCopy {
			h.count(slog.LevelDebug, resendhook.Ignored, "acceptance ignored: it is about no unresolved attempt", logging.DedupeKey, row.DedupeKey)
			continue
		}
		// A delivery to another address, such as an archive's, proves only that the provider accepted the email.
		isSentMarketing := row.Type == contract.Marketing && row.Status == delivery.Sent
		if !isSentMarketing && slices.ContainsFunc(r.deliveredTo, isRecipient) {
			arrived = append(arrived, r.copyOf(row))
		}
		_, res, err := s.settle(ctx, row, logging.Plain(cmp.Or(r.providerID, refs[i].text), maxProviderID))
		if err != nil {
			return err
		}
		level := map[resendhook.Result]slog.Level{resendhook.Known: slog.LevelDebug, resendhook.Against: slog.LevelWarn}[res]
		h.count(level, res, r.kind.Label+" reported", logging.DedupeKey, row.DedupeKey)
	}
	withBounce, err := copies.WriteDeliveries(ctx, s.DB, arrived...)
	if err != nil {
		return err
	}
	for _, key := range withBounce {
		if err := s.Store.Outcomes().Reported(ctx, key); err != nil {
			return err
		}
	}
	return nil
}
