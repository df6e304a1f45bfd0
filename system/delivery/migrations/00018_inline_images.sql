-- An attachment with a content_id is an inline image. An earlier release sends it as an ordinary attachment.

-- +goose Up
ALTER TABLE notification_attachments ADD COLUMN content_id text NOT NULL DEFAULT '';

-- +goose Down
ALTER TABLE notification_attachments DROP COLUMN content_id;
