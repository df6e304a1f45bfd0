package delivery

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
)

const (
	sqlStoreAttachment = `-- store_attachment
INSERT INTO notification_attachments (dedupe_key, position, filename, content_type, content, content_id)
SELECT * FROM unnest($1::text[], $2::integer[], $3::text[], $4::text[], $5::bytea[], $6::text[])`

	sqlAttachments = `-- attachments
SELECT filename, content_type, content, content_id FROM notification_attachments WHERE dedupe_key = $1 ORDER BY position`
)

func (s *Store) storeAttachments(ctx context.Context, requests []contract.Request) error {
	var keys, filenames, types, ids []string
	var positions []int
	var contents [][]byte
	for _, r := range requests {
		for position, file := range r.Attachments {
			keys = append(keys, contract.RequestKey(r.Key))
			positions = append(positions, position)
			filenames = append(filenames, file.Filename)
			types = append(types, file.ContentType)
			contents = append(contents, file.Content)
			ids = append(ids, file.ContentID)
		}
	}
	if len(keys) == 0 {
		return nil
	}
	_, err := s.db.Exec(ctx, sqlStoreAttachment, keys, positions, filenames, types, contents, ids)
	return err
}

// Attachments returns the files of a row: none, unless it is that of a request.
func (s *Store) Attachments(ctx context.Context, r Row) ([]contract.Attachment, error) {
	var p contract.RequestPayload
	if !contract.IsRequestKey(r.DedupeKey) || json.Unmarshal(r.Payload, &p) != nil || p.Attachments == 0 {
		return nil, nil // a payload that cannot be read fails where it is rendered
	}
	key, _, _ := strings.Cut(r.DedupeKey, ":resend:")
	res, _ := s.db.Query(ctx, sqlAttachments, key) // CollectRows returns its error
	files, err := pgx.CollectRows(res, pgx.RowToStructByPos[contract.Attachment])
	if err != nil {
		return nil, fmt.Errorf("attachments of %s: %w", r.DedupeKey, err)
	}
	return files, nil
}
