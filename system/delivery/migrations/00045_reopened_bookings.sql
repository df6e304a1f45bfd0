-- That a booking was reopened outlives the retention, as its cancellation does.
-- A trigger, so that this also holds for the retention of an earlier release.

-- +goose Up
-- The latest generation above 1 of which a ticket was deleted.
CREATE TABLE reopened_bookings (
    booking_id text    PRIMARY KEY,
    generation integer NOT NULL
);

-- Ordered, so that two sweepers cannot deadlock.
-- +goose StatementBegin
CREATE FUNCTION reopened_rows_deleted() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO reopened_bookings AS r (booking_id, generation)
    SELECT booking_id, max(generation) FROM deleted WHERE generation > 1 AND NOT starts_with(dedupe_key, 'request:')
    GROUP BY booking_id ORDER BY booking_id
    ON CONFLICT (booking_id) DO UPDATE SET generation = greatest(r.generation, EXCLUDED.generation);
    RETURN NULL;
END $$;
-- +goose StatementEnd
CREATE TRIGGER reopened_rows_deleted AFTER DELETE ON notifications
    REFERENCING OLD TABLE AS deleted FOR EACH STATEMENT EXECUTE FUNCTION reopened_rows_deleted();

-- +goose Down
DROP TRIGGER reopened_rows_deleted ON notifications;
DROP FUNCTION reopened_rows_deleted();
DROP TABLE reopened_bookings;
