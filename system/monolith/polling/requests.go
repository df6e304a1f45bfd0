package polling

import (
	"context"
	"uuid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// readRequests returns the due requests that wait behind reminders.
func (l *Loop) readRequests(ctx context.Context) (rows []delivery.Row) {
	limits, except := l.wantedRequests()
	if len(limits) == 0 {
		return nil
	}
	err := l.cfg.Retry.Do(ctx, "read the due emails", nil, func(ctx context.Context) (err error) {
		rows, err = l.cfg.ClaimableRequests(ctx, limits, except)
		return err
	})
	if err != nil { // ctx has ended
		return nil
	}
	return rows
}

// wantedRequests returns the room that the reminders take, in each window that has a backlog.
func (l *Loop) wantedRequests() (limits map[contract.MailType]int, except []uuid.UUID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mode != takesAll {
		return nil, nil
	}
	reminders := map[contract.MailType]int{}
	for _, s := range l.offered {
		if s.row.Scheduled {
			reminders[s.row.Type]++
		}
	}
	limits = map[contract.MailType]int{}
	for t, count := range reminders {
		room := l.window() - (l.inUse[t] - count)
		if l.backlog[t] && room > 0 {
			limits[t] = room
		}
	}
	if len(limits) == 0 {
		return nil, nil
	}
	return limits, l.unwanted()
}
