-- +goose Up
-- When any process last repeated events: see Repeater of package booking.
CREATE TABLE booking_repeat_turn (
    one      boolean     PRIMARY KEY DEFAULT true CHECK (one),
    taken_at timestamptz NOT NULL
);

-- EmailBounced outweighs EmailCancelTooLate, so event_type alone does not show that a cancellation has arrived.
ALTER TABLE booking_mails ADD COLUMN cancelled_too_late boolean NOT NULL DEFAULT false;

-- +goose Down
ALTER TABLE booking_mails DROP COLUMN cancelled_too_late;
DROP TABLE booking_repeat_turn;
