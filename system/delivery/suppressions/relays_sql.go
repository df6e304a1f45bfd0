package suppressions

const (
	// maxGap bounds the emails that are read between two rejections. So many cancelled ones, or ones of other
	// providers, end a run as an accepted email does.
	maxGap = `20000`
	// incidentGap is how far apart two long runs must be to get an alert each. Bounces that arrive out of order, or
	// a relay that still accepts its own domain, make many runs of one fault.
	incidentGap = `interval '1 hour'`
)

const sqlLockRuns = `-- lock_rejection_runs
SELECT pg_advisory_xact_lock(hashtextextended('rejection_runs:' || $1, 0))`

// noneAccepted is the condition that provider $1 has accepted no email between two times, except those that have
// bounced. It includes both times, because the emails of a batch share theirs.
func noneAccepted(from, to string) string {
	return `(SELECT true FROM (
      SELECT n.id, n.status, n.channel, n.provider, row_number() OVER (ORDER BY n.changed_at ROWS UNBOUNDED PRECEDING) AS position
      FROM notifications n WHERE n.status IN ('SENT', 'CANCELLED', 'EXPIRED') AND n.changed_at BETWEEN ` + from + ` AND ` + to + `
      ORDER BY n.changed_at LIMIT ` + maxGap + `) n
    WHERE n.position = ` + maxGap + ` OR (n.status = 'SENT' AND n.channel = 'EMAIL' AND n.provider = $1
      AND (SELECT true FROM bounced_copies b WHERE b.notification_id = n.id LIMIT 1) IS NULL)
    LIMIT 1) IS NULL`
}

// sqlRejected replaces the runs that touch a rejection by one. It then suppresses the address, or lifts the run's
// suppressions. For an address that is suppressed as bounced already, it does nothing and returns no row.
// See [rejectedArgs] for its parameters. coalesce hides the filters from the planner.
var sqlRejected = `-- rejected_address
WITH this AS MATERIALIZED (
  SELECT coalesce((SELECT CASE WHEN n.status = 'SENT' THEN n.changed_at END FROM notifications n WHERE n.id = $2), clock_timestamp()) AS at
  WHERE (SELECT true FROM suppressions x WHERE x.address_hash = ANY($4::text[]) AND x.reason = 'bounced' LIMIT 1) IS NULL
), earlier AS (
  SELECT r.last_at FROM this, LATERAL (
    SELECT last_at FROM rejection_runs WHERE provider = $1 AND last_at < this.at ORDER BY last_at DESC LIMIT 1) r
  WHERE ` + noneAccepted("r.last_at", "this.at") + `
), later AS (
  SELECT r.last_at FROM this, LATERAL (
    SELECT first_at, last_at FROM rejection_runs WHERE provider = $1 AND last_at > this.at ORDER BY last_at LIMIT 1) r
  WHERE ` + noneAccepted("this.at", "r.first_at") + `
), touching AS (
  SELECT at FROM this WHERE ` + noneAccepted("this.at", "this.at") + `
  UNION ALL SELECT last_at FROM earlier
  UNION ALL SELECT last_at FROM later
), joined AS (
  DELETE FROM rejection_runs WHERE provider = $1 AND last_at BETWEEN (SELECT min(at) FROM touching) AND (SELECT max(at) FROM touching)
  RETURNING first_at, last_at, rejections, domains, incident
), parts AS (
  SELECT * FROM joined UNION ALL SELECT at, at, 1, ARRAY[$3::text], NULL FROM this
), whole AS (
  SELECT min(first_at) AS first_at, max(last_at) AS last_at, sum(rejections) AS rejections, min(incident) AS incident,
    ARRAY(SELECT DISTINCT unnest(domains) FROM parts LIMIT $7::int) AS domains
  FROM parts HAVING count(*) > 0
), run AS (
  INSERT INTO rejection_runs (provider, first_at, last_at, rejections, domains, incident)
  SELECT $1, w.first_at, w.last_at, w.rejections, w.domains, CASE
    WHEN w.incident IS NOT NULL THEN w.incident
    WHEN w.rejections < $6::int OR cardinality(w.domains) < $7::int THEN NULL
    WHEN w.rejections < $6::int + (SELECT count(*) FROM notifications n
      WHERE n.status = 'SENDING' AND coalesce(n.channel = 'EMAIL' AND n.provider = $1 AND n.id <> $2, false)) THEN NULL
    ELSE coalesce((SELECT r.incident FROM rejection_runs r
      WHERE r.provider = $1 AND r.incident IS NOT NULL AND r.last_at > w.first_at - ` + incidentGap + ` ORDER BY r.last_at LIMIT 1), w.first_at) END
  FROM whole w
  RETURNING first_at, last_at, incident
), suppressed AS (
  INSERT INTO suppressions (address_hash, address, other_spelling, reason, rejected_by, rejected_at)
  SELECT u.hash, CASE WHEN u.position = 1 THEN $5 ELSE '' END, u.position > 1, 'bounced', $1, this.at
  FROM this, run, unnest($4::text[]) WITH ORDINALITY AS u(hash, position)
  WHERE run.incident IS NULL ORDER BY u.hash
  ON CONFLICT DO NOTHING
), lifted AS (
  DELETE FROM suppressions WHERE (SELECT incident FROM run) IS NOT NULL AND reason = 'bounced'
    AND rejected_by = $1 AND rejected_at BETWEEN (SELECT first_at FROM run) AND (SELECT last_at FROM run)
)
SELECT first_at, incident FROM run`
