-- lz4 takes less CPU time than pglz. The emails that are stored already stay as they are.
-- This is no part of 00030, because a transaction that locks both tables could deadlock with a running worker.

-- +goose Up
-- +goose StatementBegin
DO $$
BEGIN
    IF EXISTS (SELECT FROM pg_settings WHERE name = 'default_toast_compression' AND 'lz4' = ANY(enumvals)) THEN
        EXECUTE 'ALTER TABLE notification_mails ALTER COLUMN mail SET COMPRESSION lz4';
    END IF;
END $$;
-- +goose StatementEnd

-- +goose Down
ALTER TABLE notification_mails ALTER COLUMN mail SET COMPRESSION default;
