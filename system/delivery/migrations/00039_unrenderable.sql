-- When a process first failed to render the message with its templates: see delivery.Row.UnrenderableSince.

-- +goose Up
ALTER TABLE notifications ADD COLUMN unrenderable_since timestamptz;

-- +goose Down
ALTER TABLE notifications DROP COLUMN unrenderable_since;
