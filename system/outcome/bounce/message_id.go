package bounce

import (
	"context"
	"fmt"
	"regexp"
	"uuid"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// sqlHeads reads enough of each stored email to hold its Message-ID, and none of its attachments.
const sqlHeads = `-- mail_heads
SELECT notification_id, substring(mail FOR 8192) FROM notification_mails WHERE notification_id = ANY($1::uuid[])`

var messageIDHeader = regexp.MustCompile(`(?im)^Message-ID:\s*<([^>\s]+)>`)

// MessageIDs returns the Message-ID of each row's email over SMTP, without its angle brackets, or "" if it is not
// known. A campaign's email is not stored before its attempt, so its Message-ID is made again, with domain,
// unless that is empty.
func (s *Service) MessageIDs(ctx context.Context, rows []delivery.Row, domain string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	if err := s.Load(ctx); err != nil {
		return nil, err
	}
	stored, err := s.storedMessageIDs(ctx, rows)
	if err != nil {
		return nil, fmt.Errorf("read the Message-IDs of %d emails: %w", len(rows), err)
	}
	ids := make([]string, len(rows))
	for i, row := range rows {
		if row.Channel != contract.Email {
			continue
		}
		if id, ok := stored[row.ID]; ok {
			ids[i] = id
		} else if ref := s.Reference(row); ref != "" && domain != "" {
			ids[i] = ref + "@" + domain
		}
	}
	return ids, nil
}

func (s *Service) storedMessageIDs(ctx context.Context, rows []delivery.Row) (map[uuid.UUID]string, error) {
	ids := make([]uuid.UUID, len(rows))
	for i, row := range rows {
		ids[i] = row.ID
	}
	heads, err := s.DB.Query(ctx, sqlHeads, ids)
	if err != nil {
		return nil, err
	}
	stored := map[uuid.UUID]string{}
	var id uuid.UUID
	var head []byte
	_, err = pgx.ForEachRow(heads, []any{&id, &head}, func() error {
		stored[id] = "" // as for a request to Resend
		if match := messageIDHeader.FindSubmatch(head); match != nil {
			stored[id] = string(match[1])
		}
		return nil
	})
	return stored, err
}
