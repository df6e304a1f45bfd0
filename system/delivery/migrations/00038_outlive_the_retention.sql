-- What prevents a wrong email outlives the retention: a campaign's id, and a booking's cancellation.
-- Both are triggers, so that they also hold for the retention of an earlier release.

-- +goose Up
-- The campaigns that have lost a row, and so no longer know everybody who got their email.
CREATE TABLE purged_campaigns (
    campaign_id text        PRIMARY KEY,
    purged_at   timestamptz NOT NULL DEFAULT statement_timestamp()
);

-- Earlier deletions have left two traces. A campaign is listed without a row. Or it has a row that the
-- retention spares, which is older than the default retention and than every row that it would delete.
INSERT INTO purged_campaigns (campaign_id)
SELECT u.campaign_id FROM unsigned_campaigns u
WHERE NOT EXISTS (SELECT FROM notifications n WHERE n.campaign_id = u.campaign_id)
UNION
SELECT campaign_id FROM notifications
WHERE (status = 'DEAD' OR status = 'UNKNOWN') AND campaign_id IS NOT NULL
  AND changed_at < least(
    statement_timestamp() - interval '8 days',
    (SELECT min(changed_at) FROM notifications WHERE status IN ('SENT', 'CANCELLED', 'EXPIRED')));

-- Ordered, so that two sweepers cannot deadlock.
-- +goose StatementBegin
CREATE FUNCTION campaign_rows_deleted() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO purged_campaigns (campaign_id)
    SELECT DISTINCT campaign_id FROM deleted WHERE campaign_id IS NOT NULL ORDER BY campaign_id
    ON CONFLICT DO NOTHING;
    RETURN NULL;
END $$;
-- +goose StatementEnd
CREATE TRIGGER campaign_rows_deleted AFTER DELETE ON notifications
    REFERENCING OLD TABLE AS deleted FOR EACH STATEMENT EXECUTE FUNCTION campaign_rows_deleted();

CREATE TRIGGER cancellation_stays BEFORE DELETE ON cancelled_bookings
    FOR EACH ROW EXECUTE FUNCTION skip_update();

-- +goose Down
DROP TRIGGER cancellation_stays ON cancelled_bookings;
DROP TRIGGER campaign_rows_deleted ON notifications;
DROP FUNCTION campaign_rows_deleted();
DROP TABLE purged_campaigns;
