-- Who must get no marketing. The hash is the one that ends a campaign's key, so a link
-- works without its email's row, and an address stays suppressed after it was erased.

-- +goose Up
CREATE TABLE suppressions (
    address_hash   text        COLLATE "C" PRIMARY KEY CHECK (address_hash ~ '^[0-9a-f]{32}$'),
    address        text        NOT NULL,  -- '' if it is erased, not known, or stands in another row
    other_spelling boolean     NOT NULL DEFAULT false,  -- of an address that has its own row
    reason         text        NOT NULL CHECK (reason IN ('bounced', 'imported', 'erased', 'unsubscribed', 'complained')),
    created_at     timestamptz NOT NULL DEFAULT statement_timestamp()
);

-- Signs the links to unsubscribe, unless a setting gives a key. The first notifyd makes it.
CREATE TABLE unsubscribe_key (
    one    boolean PRIMARY KEY DEFAULT true CHECK (one),
    secret text    NOT NULL CHECK (length(secret) >= 32)
);

-- Campaigns whose emails may have links without a signature.
CREATE TABLE unsigned_campaigns (
    campaign_id text PRIMARY KEY
);
INSERT INTO unsigned_campaigns SELECT DISTINCT campaign_id FROM notifications WHERE campaign_id IS NOT NULL;

-- +goose Down
DROP TABLE unsigned_campaigns;
DROP TABLE unsubscribe_key;
DROP TABLE suppressions;
