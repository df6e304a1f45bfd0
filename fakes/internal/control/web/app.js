'use strict';
// Routing and refreshing. The page polls two small summaries, and reloads its view when they
// change. Unlike an event stream, that costs the same during a campaign, notices what a test
// deleted, and survives a restart of the server.

const POLL_MS = 1000, TYPING_MS = 300;

const views = {
  messages: { load: loadMessages, search: 'Search: to:ann subject:"reset" is:unread' },
  attempts: { load: loadAttempts, search: 'Search recipient, subject, key, fault or reply' },
  faults: { load: loadFaults },
};
const viewOf = ({ view }) => Object.hasOwn(views, view) ? view : 'messages';

const parameters = new URLSearchParams(location.search);
const still = parameters.get('live') === '0'; // for screenshots

function badge(id, n, noun) {
  $(id).hidden = n === 0;
  $(id).replaceChildren(n.toLocaleString('en'), el('span', { className: 'noun' }, ` ${noun}`));
}

function drawHeader(inbox) {
  const failed = server.totals.refused + server.totals.silent;
  document.title = `${inbox.unread ? `(${inbox.unread}) ` : ''}mailproof ${server.name}`;
  $('name').textContent = server.name;
  badge('unread', inbox.unread, 'new');
  badge('failed', failed, 'failed');
  badge('active', server.rules, server.rules === 1 ? 'rule' : 'rules');
  $('held').hidden = server.holds === 0;
  $('held-count').textContent = `${count(server.holds, 'session')} held.`;
  drawTLSFailure(server.tls_failure);
}

function drawTLSFailure(failure) {
  $('tls-failure').hidden = !failure;
  if (failure) $('tls-failure').replaceChildren('A TLS handshake failed at ', time(wallTime(failure.at)), ': ', isolated(failure.cause), '.');
}

function drawView(current) {
  for (const name of Object.keys(views)) {
    $(name).hidden = name !== current;
    $(`to-${name}`).ariaCurrent = name === current ? 'page' : null;
  }
  $('q').hidden = !views[current].search;
  $('q').placeholder = views[current].search ?? '';
  $('q').setAttribute('list', current === 'messages' ? 'terms' : '');
}

function drawConnection(text, tone) {
  const isBack = $('live').textContent === 'offline' && tone === 'ok';
  if (isBack) $('error').hidden = true;
  if ($('live').textContent !== text) $('live').textContent = text;
  $('live').className = `mark ${tone}`;
}

let shown = '', latestRefresh = 0;

/** Brings the page up to date. With ifChanged, it reloads the view only if a summary has changed. */
async function refresh({ ifChanged = false } = {}) {
  const turn = ifChanged ? latestRefresh : ++latestRefresh, overtaken = () => turn !== latestRefresh;
  try {
    const [status, inbox] = await Promise.all([api('status'), api('api/v1/messages?limit=1')]);
    if (overtaken()) return;
    server = status;
    drawHeader(inbox);
    drawConnection(still ? 'still' : 'live', 'ok');
    const current = route(), view = viewOf(current);
    const state = JSON.stringify([location.hash, status.totals, status.began, status.holds, inbox, new Date().toDateString()]);
    // Rules, holds and running attempts change without a change in the totals.
    const volatile = view === 'faults' || ((view === 'attempts' || current.message) && status.totals.open > 0);
    if (ifChanged && document.hidden) return;
    const changed = !ifChanged || state !== shown || volatile;
    await drawViewer(current, changed); // first, because opening a message marks it read
    if (!changed) return;
    const draw = await views[view].load(current);
    if (overtaken()) return;
    drawView(view);
    draw();
    returnToPlace(JSON.stringify([view, current.q, current.start, current.only]));
    shown = state;
  } catch (error) {
    drawConnection(error instanceof Offline ? 'offline' : error.message, 'bad');
    shown = '';
    viewing.drawn = ''; // its frame or its pictures may have failed too
  }
}

async function poll() {
  await refresh({ ifChanged: true });
  setTimeout(poll, POLL_MS);
}

let typing = 0;
$('q').oninput = () => {
  clearTimeout(typing);
  typing = setTimeout(() => {
    if ($('q').value === (route().q ?? '')) return;
    history.pushState(null, '', linkTo({ q: $('q').value, start: '', message: '', row: '' }));
    leavePlace();
    refresh();
  }, TYPING_MS);
};

function navigated() {
  clearTimeout(typing);
  $('q').value = route().q ?? '';
  $('error').hidden = true;
  leavePlace();
  return refresh();
}
addEventListener('hashchange', navigated);

/** Opens the row below (1) or above (-1) the open one. */
function step(direction) {
  const rows = [...document.querySelectorAll('.list:not([hidden]) tbody tr')];
  const next = rows[rows.findIndex(row => row.classList.contains('open')) + direction];
  next?.querySelector('a.subject').click();
  next?.scrollIntoView({ block: 'nearest' });
}

const shortcuts = { '/': () => $('q').focus(), j: () => step(1), k: () => step(-1), Escape: () => $('viewer').querySelector('.back')?.click() };
addEventListener('keydown', event => {
  const modified = event.ctrlKey || event.metaKey || event.altKey;
  if (modified || event.target.matches('input, textarea') || !Object.hasOwn(shortcuts, event.key)) return;
  event.preventDefault();
  shortcuts[event.key]();
});

if (parameters.has('row') && !location.hash) history.replaceState(null, '', linkTo({ view: 'attempts', row: parameters.get('row') }));
navigated().then(() => still || setTimeout(poll, POLL_MS));
