'use strict';
// What the views share. Text from an email only ever becomes a text node: its HTML is parsed in
// the sandboxed frame and nowhere else. URLs are relative, so the page works below any prefix.
//
// These are classic scripts, because a browser requests modules with an Origin header, which the
// server refuses behind a proxy that rewrites Host.

const $ = id => document.getElementById(id);

/** The latest response of GET status. */
let server = null;

function el(tag, props, ...children) {
  const element = Object.assign(document.createElement(tag), props);
  element.append(...children.filter(Boolean));
  return element;
}

const mark = (text, tone = '', title = '') => el('span', { className: `mark ${tone}`, title }, text);
const marks = (...all) => el('span', { className: 'marks' }, ...all);
const cell = (className, ...children) => el('td', { className }, ...children);
const isolated = text => el('bdi', {}, text); // right-to-left text must not reorder its neighbours
const button = (label, change) => el('button', { onclick: action(change) }, label);
const newTab = (href, ...children) => el('a', { href, target: '_blank', rel: 'noopener noreferrer' }, ...children);
const count = (n, noun) => `${n.toLocaleString('en')} ${noun}${n === 1 ? '' : 's'}`;
const fields = pairs => el('dl', {}, ...pairs.flatMap(([name, value]) => [el('dt', {}, name), el('dd', {}, isolated(value))]));

function bytes(n) {
  if (n < 1024) return `${n} B`;
  return n < 1 << 20 ? `${(n / 1024).toFixed(1)} KiB` : `${(n / (1 << 20)).toFixed(1)} MiB`;
}

/** Shows the time of day, and the date unless it is today. */
function time(date) {
  const today = date.toDateString() === new Date().toDateString();
  const day = today ? '' : date.toLocaleDateString('en', { month: 'short', day: 'numeric' }) + ' ';
  return el('time', { dateTime: date.toISOString(), title: date.toString() }, day + date.toTimeString().slice(0, 8));
}

/** The inbox has answered a request with an error. Any other failure of a request means that it was not reached. */
class Refusal extends Error {
  constructor(message, status) {
    super(message);
    this.status = status;
  }
}

class Offline extends Error {
  message = 'The inbox does not answer.';
}

/** Returns the response's JSON, or its text. A string as body is sent as it is. */
async function api(path, method = 'GET', body = undefined) {
  const url = new URL(path, location.origin + location.pathname); // fetch refuses a URL with a login
  let response, text;
  try {
    response = await fetch(url, { method, cache: 'no-store', body: typeof body === 'object' ? JSON.stringify(body) : body });
    text = await response.text();
  } catch {
    throw new Offline();
  }
  const type = response.headers.get('Content-Type') ?? '';
  const fromProxy = type.startsWith('text/html') || [502, 503, 504].includes(response.status);
  if (fromProxy) throw new Offline();
  const result = text && type.startsWith('application/json') ? JSON.parse(text) : text;
  if (!response.ok) throw new Refusal(result.error || text || response.statusText, response.status);
  return result;
}

const withQuery = (path, parameters) => `${path}?${new URLSearchParams(parameters)}`;

/** The address of a list in Mailpit's API, with emails read and searched as this page shows them. */
const asShown = (path, parameters) => withQuery(`api/v1/${path}`, { as: 'page', ...parameters });

/** The page's state is its URL's fragment: view, q, start, only, and the open message or row. */
const route = () => Object.fromEntries(new URLSearchParams(location.hash.slice(1)));
const linkTo = changes => '#' + new URLSearchParams(Object.entries({ ...route(), ...changes }).filter(([, value]) => value));

/** Makes an event handler that changes something on the server, then shows the result or the error. */
function action(change) {
  let running = false;
  return async event => {
    const doubleClick = event.detail > 1;
    if (running || doubleClick) return;
    running = true;
    try {
      await change();
      $('error').hidden = true;
    } catch (error) {
      $('error').textContent = error instanceof Offline ? 'The inbox did not answer, so that may not have been done.' : error.message;
      $('error').hidden = false;
    }
    running = false;
    refresh();
  };
}

const drawn = new WeakMap();

/**
 * Makes build(item) the children of parent. An item that has not changed keeps its element, so
 * that a new email does not take away the focus, a selection or a click in progress.
 */
function drawList(parent, items, build) {
  const before = drawn.get(parent) ?? new Map(), after = new Map();
  for (const item of items) {
    const key = JSON.stringify(item);
    after.set(key, before.get(key) ?? build(item));
  }
  for (const [key, element] of before) if (!after.has(key)) element.remove();
  [...after.values()].forEach((element, i) => {
    if (parent.children[i] !== element) parent.insertBefore(element, parent.children[i] ?? null);
  });
  drawn.set(parent, after);
}

/** A table row that follows its link when clicked anywhere, unless the click selected text. */
function linkedRow(id, className, ...cells) {
  const row = el('tr', { className }, ...cells);
  row.dataset.id = id;
  row.onclick = event => {
    const selecting = !getSelection().isCollapsed && row.contains(getSelection().anchorNode);
    if (!event.target.closest('a') && !selecting) row.querySelector('a.subject').click();
    else if (row.classList.contains('open')) refresh(); // the address stays, so nothing else would try again
  };
  return row;
}

/** Points each row's link at the current search, and highlights the row that is open. */
function linkRows(body, parameter) {
  const open = route()[parameter];
  for (const row of body.children) {
    row.querySelector('a.subject').href = linkTo({ [parameter]: row.dataset.id });
    row.classList.toggle('open', row.dataset.id === open);
  }
}

/** How many rows of a list come before the page that a route's start names. */
const firstOf = start => Math.min(Math.max(0, parseInt(start) || 0), Number.MAX_SAFE_INTEGER);

/** Draws a list's links to its newer and older page. A page beyond the end gives way to the first. */
function drawPages(list, first, size, total) {
  if (first > 0 && first >= total) location.replace(linkTo({ start: '' }));
  const pages = list.querySelector('.pages'), [newer, older] = pages.children;
  pages.hidden = first === 0 && total <= size;
  newer.hidden = first === 0;
  newer.href = linkTo({ start: Math.max(0, first - size) });
  older.hidden = first + size >= total;
  older.href = linkTo({ start: first + size });
}
