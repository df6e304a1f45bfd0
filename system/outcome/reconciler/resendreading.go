package reconciler

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"mailproof/system/contract/address"
	"mailproof/system/delivery"
)

var (
	errNoTag      = errors.New("an email to the recipient has no tag that says whose it is")
	errOutOfReach = errors.New("the email was not reached")
)

// resendReading is one pass over Resend's list, which any number of rows share. It fetches each page and each email
// once, when the first row needs it. It does not show the emails that were stored after its first page was fetched.
type resendReading struct {
	list    *ResendList
	began   time.Time
	mails   []listedMail // the newest first
	pages   int
	endedAt time.Time             // when the last page of the list was read; zero: there are more
	failed  error                 // why there is no further page
	fetched map[string]resendMail // with their tags, by id
}

type listedMail struct {
	resendMail
	createdAt time.Time
}

func (l *ResendList) newReading() Log {
	return &resendReading{list: l, began: time.Now(), fetched: map[string]resendMail{}}
}

// Lookup goes back to the row's first claim; ctx bounds it.
func (r *resendReading) Lookup(ctx context.Context, row delivery.Row) (Page, error) {
	if row.FirstClaimedAt == nil {
		return Page{}, nil // nothing is proven
	}
	from := row.FirstClaimedAt.Add(-r.list.cfg.Skew)
	if row.Recipient == "" { // erased: every listed email must be fetched, so first see whether that can end
		if _, err := r.walk(ctx, from, func(resendMail) bool { return true }); err != nil {
			return Page{}, err
		}
	}
	spellings := address.Spellings(row.Recipient)
	var lines []Line
	var doubt error // why absence cannot be proven
	reach, err := r.walk(ctx, from, func(m resendMail) bool {
		if !m.mayBeTo(spellings) {
			return true
		}
		found, err := r.isOf(ctx, m, row)
		if err != nil {
			doubt = err
			return errors.Is(err, errNoTag)
		}
		if found {
			lines = []Line{{ID: m.ID, Key: row.DedupeKey, Event: Stored, ProviderID: m.ID, Returned: m.returned()}}
		}
		return !found
	})
	switch {
	case lines != nil:
		return Page{Lines: lines}, nil
	case err != nil:
		return Page{}, err
	case doubt != nil:
		return Page{}, doubt
	}
	return Page{Reach: reach}, nil
}

// walk visits the emails since from, the newest first, for as long as visit returns true. It returns how far before
// the beginning of the reading the visited emails are complete.
func (r *resendReading) walk(ctx context.Context, from time.Time, visit func(resendMail) bool) (time.Duration, error) {
	for i := 0; ; i++ {
		if i == len(r.mails) && r.endedAt.IsZero() {
			if err := r.nextPage(ctx); err != nil {
				return 0, err
			}
		}
		switch {
		case i == len(r.mails):
			return endReaches - r.endedAt.Sub(r.began), nil
		case r.mails[i].createdAt.Before(from):
			return everReaches, nil
		case !visit(r.mails[i].resendMail):
			return 0, nil
		}
	}
}

// nextPage does not ask again for a page that failed, unless only the time of one row had run out.
func (r *resendReading) nextPage(ctx context.Context) error {
	switch {
	case r.failed != nil:
		return r.failed
	case r.pages >= r.list.cfg.MaxPages:
		return fmt.Errorf("%w in %d pages of the list", errOutOfReach, r.pages)
	}
	err := r.fetchPage(ctx)
	if ctx.Err() == nil {
		r.failed = err
	}
	return err
}

func (r *resendReading) fetchPage(ctx context.Context) error {
	q := url.Values{"limit": {"100"}}
	if len(r.mails) > 0 {
		q.Set("after", r.mails[len(r.mails)-1].ID)
	}
	var p resendPage
	if err := r.list.get(ctx, "/emails?"+q.Encode(), &p); err != nil {
		return err
	}
	if p.HasMore == nil || (*p.HasMore && len(p.Data) == 0) {
		return errors.New("the list does not say whether it goes on")
	}
	for _, m := range p.Data {
		at, err := resendTime(m.CreatedAt)
		if err != nil || m.ID == "" {
			return errors.New("an email of the list has no id or no time")
		}
		r.mails = append(r.mails, listedMail{m, at})
	}
	r.pages++
	if !*p.HasMore {
		r.endedAt = time.Now()
	}
	return nil
}

// mayBeTo matches loosely: a missed address would be a false proof of absence, while a false match costs one request.
func (m resendMail) mayBeTo(spellings []string) bool {
	for _, to := range m.To {
		for _, spelling := range spellings {
			if strings.Contains(strings.ToLower(to), spelling) {
				return true
			}
		}
	}
	return len(m.To) == 0
}

// isOf reports whether a listed email is the row's.
func (r *resendReading) isOf(ctx context.Context, m resendMail, row delivery.Row) (bool, error) {
	whole, ok := r.fetched[m.ID]
	if !ok {
		if err := r.list.get(ctx, "/emails/"+url.PathEscape(m.ID), &whole); err != nil {
			return false, err
		}
		r.fetched[m.ID] = whole
	}
	if whole.ID != m.ID {
		return false, errors.New("the response is about another email")
	}
	for _, t := range whole.Tags {
		if t.Name == r.list.cfg.Tag {
			// Another installation on the account may use the same key.
			return t.Value == r.list.cfg.ValueOf(row.DedupeKey) && !address.AreOthers(m.To, row.Recipient), nil
		}
	}
	// The email may have been rendered before tags were added, or the answer omits them. Ignoring
	// it could be a false proof of absence.
	return false, errNoTag
}
