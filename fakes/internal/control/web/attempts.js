'use strict';
// The list of attempts: the ledger, with a row for each attempt and recipient.

const ATTEMPTS_PER_PAGE = 200;

// attemptKinds in attempts.go decides which rows each has.
const filters = {
  all: { label: 'All' },
  stored: { label: 'Stored' },
  injected: { label: 'With a fault' },
  refused: { label: 'Refused' },
  silent: { label: 'No reply' },
  duplicated: { label: 'Duplicates', bad: true },
  deduplicated: { label: 'Deduplicated', rare: true },
  breach: { label: 'Breaches', bad: true, rare: true },
  findings: { label: 'Findings', bad: true, rare: true },
};

/** An attempt is { row, duplicate, deleted }. */
const findAttempts = parameters => api(withQuery('attempts', parameters));

/** The ledger's times are monotonic nanoseconds. */
const wallTime = ns => new Date(Date.parse(server.wall) + (ns - server.now) / 1e6);

function attemptMarks({ row, duplicate, deleted }) {
  return marks(
    !row.seq && mark('running', 'warn'),
    row.stored && (duplicate ? mark('duplicate', 'bad') : mark('stored', 'ok')),
    row.copy > 1 && !duplicate && mark('same subject', '', `/verdict and compare count it as copy ${row.copy}`),
    deleted && mark('deleted', 'warn', 'Its message was deleted from the inbox'),
    row.deduplicated && mark('deduplicated', 'ok'),
    row.closed_without_storing && mark('not stored'),
    row.breach && mark('breach', 'bad', 'A rule made the server lie'),
    ...(row.findings ?? []).map(finding => mark(finding, 'bad')),
    row.fault && mark(row.fault, 'warn', 'The injected fault'),
    row.reply_written ? mark(String(row.code), row.code < 300 ? 'ok' : 'warn', row.reply) : row.seq > 0 && mark('no reply', 'bad'));
}

const attemptTitle = row => row.subject || row.key || row.message_id || `(reached ${row.stage})`;

function attemptRow(attempt) {
  const { row, duplicate } = attempt;
  return linkedRow(row.id, duplicate ? 'duplicate' : '',
    cell('recipient', isolated(row.recipient || `(none; from ${row.sender || 'nobody'})`)),
    cell('what', el('a', { className: 'subject clamp' }, isolated(attemptTitle(row))), row.key && row.subject && el('small', { className: 'clamp' }, 'key ', isolated(row.key))),
    cell('outcome', attemptMarks(attempt)),
    cell('client', el('small', { className: 'snippet', title: row.client }, row.transport, ' · ', isolated(row.client))),
    cell('when', time(wallTime(row.to || row.from))));
}

function filterLink({ name, total, href, current }) {
  const { label, bad } = filters[name];
  return el('a', { href, ariaCurrent: current ? 'true' : null, className: bad && total ? 'bad' : '' }, el('b', {}, total.toLocaleString('en')), ' ', label);
}

/** Loads the list, and returns the function that draws it. */
async function loadAttempts({ q, only, start }) {
  const chosen = Object.hasOwn(filters, only) ? only : 'all', first = firstOf(start);
  const { rows, total, counts } = await findAttempts({ q: q?.trim() ?? '', only: chosen, start: first, limit: ATTEMPTS_PER_PAGE });
  return () => {
    const links = Object.keys(filters).map(name => ({ name, total: counts[name] ?? 0, href: linkTo({ only: name, start: '' }), current: name === chosen }));
    drawList($('filters'), links.filter(link => link.total > 0 || link.current || !filters[link.name].rare), filterLink);
    drawList($('attempt-rows'), rows, attemptRow);
    linkRows($('attempt-rows'), 'row');
    $('no-attempts').hidden = total > 0;
    drawPages($('attempts'), first, ATTEMPTS_PER_PAGE, total);
  };
}

/**
 * The attempts of one email, among those of one recipient: the ones with its key or subject, each
 * with the attempts just before it that ended too early to have one.
 */
function attemptsOfEmail(attempts, ids) {
  const groups = [[]];
  const nameOf = ({ row }) => row.key || row.subject || row.message_id;
  for (const attempt of attempts.toSorted(oldestFirst)) {
    groups.at(-1).push(attempt);
    if (nameOf(attempt) || attempt.row.stored) groups.push([]);
  }
  const own = groups.find(group => group.some(({ row }) => ids.includes(row.id)));
  if (!own) return [];
  const name = nameOf(own.at(-1));
  return groups.filter(group => group === own || (name && group.length > 0 && nameOf(group.at(-1)) === name)).flat();
}

const oldestFirst = (a, b) => a.row.id - b.row.id;

function timeline(attempts, ids) {
  if (attempts.length === 0) return el('p', { className: 'dim' }, 'The ledger no longer has these attempts.');
  function item(attempt) {
    const { row, duplicate } = attempt;
    return el('li', { className: duplicate ? 'bad' : row.stored ? 'ok' : '' },
      el('div', {}, time(wallTime(row.from)), ' to ', isolated(row.recipient || 'nobody'), ids.includes(row.id) && attempts.length > 1 && el('b', {}, ' (this one)')),
      attemptMarks(attempt),
      el('small', {}, row.reply_written ? isolated(row.reply) : `Reached ${row.stage}, no reply`),
      el('small', {}, `${row.transport} client `, isolated(row.client || 'without a name'), row.rules && `, rule ${row.rules.join(', ')}`));
  }
  return el('ol', { className: 'timeline' }, ...attempts.map(item));
}
