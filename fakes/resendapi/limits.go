package resendapi

import (
	"net/http"
	"strconv"
	"sync"
	"time"
)

// rateRule is the id of the rule that Options.RateLimit adds.
const rateRule = "rate-limit"

// describeRate writes the headers of the rate limit as Resend does (draft 06 of the IETF's RateLimit fields).
func (s *Server) describeRate(h http.Header) {
	if s.opt.RateLimit <= 0 {
		return
	}
	left, ok := s.engine.Remaining(rateRule)
	if !ok { // the rule was removed
		return
	}
	limit := strconv.Itoa(s.opt.RateLimit)
	h["ratelimit-limit"] = []string{limit}
	h["ratelimit-policy"] = []string{limit + ";w=1"}
	h["ratelimit-remaining"] = []string{strconv.Itoa(left)}
	h["ratelimit-reset"] = []string{"1"}
}

// quota counts emails by day and by month, in UTC. A limit of 0 means none.
type quota struct {
	daily, monthly int

	mu                 sync.Mutex
	day, month         string
	usedDay, usedMonth int
}

// take counts the recipients of a request, if all of them fit, and writes the headers that say how much is used.
func (q *quota) take(h http.Header, mails []*mail, now time.Time) (err *APIError) {
	if q.daily <= 0 && q.monthly <= 0 {
		return nil
	}
	n := 0
	for _, m := range mails {
		if m.refused == nil {
			n += len(m.recipients())
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.turn(now.UTC())
	switch {
	case q.daily > 0 && q.usedDay+n > q.daily:
		err = must(429, "daily_quota_exceeded")
	case q.monthly > 0 && q.usedMonth+n > q.monthly:
		err = must(429, "monthly_quota_exceeded")
	default:
		q.usedDay, q.usedMonth = q.usedDay+n, q.usedMonth+n
	}
	if q.daily > 0 {
		h["x-resend-daily-quota"] = []string{strconv.Itoa(q.usedDay)}
	}
	h["x-resend-monthly-quota"] = []string{strconv.Itoa(q.usedMonth)}
	return err
}

// turn begins a new day or month.
func (q *quota) turn(now time.Time) {
	if day := now.Format(time.DateOnly); day != q.day {
		q.day, q.usedDay = day, 0
	}
	if month := now.Format("2006-01"); month != q.month {
		q.month, q.usedMonth = month, 0
	}
}

func (q *quota) reset() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.usedDay, q.usedMonth = 0, 0
}
