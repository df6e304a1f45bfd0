'use strict';
// The list of attempts: the ledger, with a row for each attempt and recipient.

const MAX_ATTEMPTS = 2000, ATTEMPTS_STEP = 200;
let attemptsShown = ATTEMPTS_STEP;

/** The rows of the messages that repeat an earlier one, and how many such messages there are. */
let duplicates = { rows: new Set(), total: 0 };
let deletedRows = new Set();

// The ledger counts copies by key, which without a key header is recipient and subject: two
// password resets share it. Only the inbox compares their contents.
const isDuplicate = row => row.copy > 1 && (Boolean(row.key) || duplicates.rows.has(row.id));

async function loadMarks() {
  const found = await api('marks');
  duplicates = { rows: new Set(found.duplicate_rows), total: found.duplicates };
  deletedRows = new Set(found.deleted_rows);
}

/** A row with all else that decides how it is drawn. */
const withMarks = row => ({ row, duplicate: isDuplicate(row), deleted: deletedRows.has(row.id) });

// "query" lets the server narrow the rows; "matches" decides.
const filters = {
  '': { label: 'All', total: t => t.rows, matches: () => true },
  stored: { label: 'Stored', total: t => t.stored, query: { stored: true }, matches: row => row.stored },
  injected: { label: 'With a fault', total: t => t.injected, query: { injected: true }, matches: row => row.fault },
  refused: { label: 'Refused', total: t => t.refused, matches: row => row.reply_written && row.code >= 300 },
  silent: { label: 'No reply', total: t => t.silent, matches: row => row.seq && !row.reply_written },
  duplicated: { label: 'Duplicates', bad: true, total: () => duplicates.total, query: { duplicated: true }, matches: isDuplicate },
  deduplicated: { label: 'Deduplicated', rare: true, total: t => t.deduplicated, query: { stored: false }, matches: row => row.deduplicated },
  breach: { label: 'Breaches', bad: true, rare: true, total: t => t.breaches, query: { breach: true }, matches: row => row.breach },
  findings: { label: 'Findings', bad: true, rare: true, total: t => t.findings, matches: row => row.findings },
};

/** The rows that match a ledger query, oldest first. If there are too many, only the latest attempts are searched. */
async function ledgerRows(query) {
  const narrowed = Object.keys(query).length > 0;
  let found = narrowed && await api(withQuery('ledger', { ...query, limit: MAX_ATTEMPTS }));
  const partial = narrowed ? found.rows.length === MAX_ATTEMPTS : server.totals.rows > MAX_ATTEMPTS;
  if (partial || !narrowed) found = await api(withQuery('ledger', { ...query, tail: MAX_ATTEMPTS }));
  return { rows: [...found.rows, ...found.running], partial };
}

/** The ledger's times are monotonic nanoseconds. */
const wallTime = ns => new Date(Date.parse(server.wall) + (ns - server.now) / 1e6);

function attemptMarks(row) {
  return marks(
    !row.seq && mark('running', 'warn'),
    row.stored && (isDuplicate(row) ? mark('duplicate', 'bad') : mark('stored', 'ok')),
    row.copy > 1 && !isDuplicate(row) && mark('same subject', '', `/verdict and compare count it as copy ${row.copy}`),
    deletedRows.has(row.id) && mark('deleted', 'warn', 'Its message was deleted from the inbox'),
    row.deduplicated && mark('deduplicated', 'ok'),
    row.closed_without_storing && mark('not stored'),
    row.breach && mark('breach', 'bad', 'A rule made the server lie'),
    ...(row.findings ?? []).map(finding => mark(finding, 'bad')),
    row.fault && mark(row.fault, 'warn', 'The injected fault'),
    row.reply_written ? mark(String(row.code), row.code < 300 ? 'ok' : 'warn', row.reply) : row.seq > 0 && mark('no reply', 'bad'));
}

const attemptTitle = row => row.subject || row.key || row.message_id || `(reached ${row.stage})`;

function attemptRow({ row, duplicate }) {
  return linkedRow(row.id, duplicate ? 'duplicate' : '',
    cell('recipient', isolated(row.recipient || `(none; from ${row.sender || 'nobody'})`)),
    cell('what', el('a', { className: 'subject clamp' }, isolated(attemptTitle(row))), row.key && row.subject && el('small', { className: 'clamp' }, 'key ', isolated(row.key))),
    cell('outcome', attemptMarks(row)),
    cell('client', el('small', { className: 'snippet', title: row.client }, row.transport, ' · ', isolated(row.client))),
    cell('when', time(wallTime(row.to || row.from))));
}

function filterLink({ name, total, href, current }) {
  const { label, bad } = filters[name];
  return el('a', { href, ariaCurrent: current ? 'true' : null, className: bad && total ? 'bad' : '' }, el('b', {}, total.toLocaleString('en')), ' ', label);
}

const filterName = only => Object.hasOwn(filters, only) ? only : '';

async function attemptsFor({ q, only }) {
  const query = { ...filters[filterName(only)].query, ...(q?.trim() && { q: q.trim() }) };
  const [found] = await Promise.all([ledgerRows(query), loadMarks()]);
  return found;
}

/** Loads the list, and returns the function that draws it. */
async function loadAttempts({ q, only }) {
  const chosen = filterName(only), filter = filters[chosen];
  const { rows, partial } = await attemptsFor({ q, only });
  return () => {
    const links = Object.entries(filters).map(([name, { total }]) => ({ name, total: total(server.totals), href: linkTo({ only: name }), current: name === chosen }));
    drawList($('filters'), links.filter(link => link.total > 0 || link.current || !filters[link.name].rare), filterLink);
    const matching = rows.filter(filter.matches).reverse();
    drawList($('attempt-rows'), matching.slice(0, attemptsShown).map(withMarks), attemptRow);
    linkRows($('attempt-rows'), 'row');
    $('more').hidden = matching.length <= attemptsShown;
    $('attempt-note').hidden = matching.length > 0 && !partial;
    $('attempt-note').textContent = partial ? `Only the latest ${count(MAX_ATTEMPTS, 'attempt')} are listed. Search for an address to find older ones.` : 'No attempts.';
  };
}

$('show-more').onclick = action(() => { attemptsShown += ATTEMPTS_STEP; });

/**
 * The attempts of one email, among the rows of one recipient: those with its key or subject, each
 * with the attempts just before it that ended too early to have one.
 */
function attemptsOfEmail(rows, ids) {
  const groups = [[]];
  const nameOf = row => row.key || row.subject || row.message_id;
  for (const row of rows.toSorted((a, b) => a.id - b.id)) {
    groups.at(-1).push(row);
    if (nameOf(row) || row.stored) groups.push([]);
  }
  const own = groups.find(group => group.some(row => ids.includes(row.id)));
  if (!own) return [];
  const name = nameOf(own.at(-1));
  return groups.filter(group => group === own || (name && group.length > 0 && nameOf(group.at(-1)) === name)).flat();
}

function timeline(rows, ids) {
  if (rows.length === 0) return el('p', { className: 'dim' }, 'The ledger no longer has these attempts.');
  return el('ol', { className: 'timeline' }, ...rows.map(row => el('li', { className: isDuplicate(row) ? 'bad' : row.stored ? 'ok' : '' },
    el('div', {}, time(wallTime(row.from)), ' to ', isolated(row.recipient || 'nobody'), ids.includes(row.id) && rows.length > 1 && el('b', {}, ' (this one)')),
    attemptMarks(row),
    el('small', {}, row.reply_written ? isolated(row.reply) : `Reached ${row.stage}, no reply`),
    el('small', {}, `${row.transport} client `, isolated(row.client || 'without a name'), row.rules && `, rule ${row.rules.join(', ')}`))));
}
