'use strict';
// One message, or one attempt with the email that it stored.

const MAX_TEXT = 1_000_000, MAX_LINKS = 1000, MAX_TIMELINE = 100, MAX_TIMELINE_RECIPIENTS = 10, MAX_TIMELINE_SEARCHED = 2000;
const REMOTE_IMAGE = /(?:src|srcset|background|url)\s*[=(]\s*(?:["']|&quot;)?\s*(?:https?:)?\/\/(?!(?:127\.0\.0\.1|(?:[\w.-]+\.)?localhost)[:/])/i;
const WIDTHS = { Phone: '375px', Tablet: '768px', Full: '100%' };
const IMAGE_TYPE = /^image\/(png|jpeg|gif|webp)$/, MAX_THUMBNAILS = 50;

/** The browser's storage, or a stand-in where its settings forbid it. */
const storage = (() => { try { return localStorage ?? {}; } catch { return {}; } })();

/** The reader's choices, which outlast the message. That of remote images also outlasts the page. */
const preview = { width: 'Full', remoteImages: storage.mailproofRemoteImages === 'true' };

const notice = text => el('p', { className: 'banner warn' }, text);
const scrolling = (...children) => el('div', { className: 'scroll' }, ...children);
const cutNotice = text => text.length > MAX_TEXT && notice(`Only the first ${count(MAX_TEXT, 'character')} are shown. Download the email to see the rest.`);
const linkOrText = (url, text = url) => /^(https?|mailto|tel):/i.test(url) ? newTab(url, text) : text;

function textPane(text, links) {
  const pre = el('pre', { dir: 'auto', className: 'prose' });
  let done = 0;
  for (const { from, to, url } of links.filter(link => link.to <= MAX_TEXT).slice(0, MAX_LINKS)) {
    pre.append(text.slice(done, from), linkOrText(url, text.slice(from, to)));
    done = to;
  }
  pre.append(text.slice(done, MAX_TEXT));
  return scrolling(cutNotice(text), pre);
}

const sourcePane = source => scrolling(cutNotice(source), el('pre', {}, source.slice(0, MAX_TEXT)));

/** The address of a part of a stored email. It names the message, because after a reset its row is another email's. */
const partOf = (mail, part, parameters) => withQuery(`mails/${mail.id}/${part}`, { message: mail.message ?? '', ...parameters });

function htmlPane(mail, message) {
  const pane = el('div', { className: 'preview' });
  const src = partOf(mail, 'html', preview.remoteImages && { images: 'all' });
  // The response's own policy sets the same sandbox: see previewPolicy in mail_html.go.
  const frame = el('iframe', { sandbox: 'allow-popups allow-popups-to-escape-sandbox', src, title: 'The HTML of the email' });
  const widths = Object.keys(WIDTHS).map(name => el('button', { onclick: () => setWidth(name) }, name));
  function setWidth(name) {
    preview.width = name;
    frame.style.width = WIDTHS[name];
    for (const choice of widths) choice.ariaPressed = String(choice.textContent === name);
  }
  function toggleImages(event) {
    storage.mailproofRemoteImages = preview.remoteImages = event.target.checked;
    pane.replaceWith(htmlPane(mail, message));
  }
  setWidth(preview.width);
  const images = el('label', {}, el('input', { type: 'checkbox', checked: preview.remoteImages, onchange: toggleImages }), ' Load remote images');
  const offerImages = !message || preview.remoteImages || REMOTE_IMAGE.test(message.HTML);
  pane.append(frame, el('div', { className: 'bar' },
    el('span', { className: 'widths', role: 'group', ariaLabel: 'Width' }, ...widths), el('span', { className: 'grow' }, offerImages && images), newTab(src, 'Open in a tab')));
  return pane;
}

function linksPane({ Links, Codes }) {
  return scrolling(
    Codes.length > 0 && fields([['Codes', Codes.join(', ')]]),
    el('ul', { className: 'links' }, ...Links.slice(0, MAX_LINKS).map(url => el('li', {}, linkOrText(url)))));
}

function attachmentsPane(mail, attachments) {
  return scrolling(...attachments.map((file, n) => el('div', { className: 'file' },
    newTab(partOf(mail, `attachments/${n}`), isolated(file.name || file.content_id || 'attachment')),
    el('small', {}, `${file.type}, ${bytes(file.size)}${file.inline ? ', inline' : ''}`),
    IMAGE_TYPE.test(file.type) && n < MAX_THUMBNAILS && el('img', { loading: 'lazy', src: partOf(mail, `attachments/${n}`), alt: `Preview of ${file.name || 'an image'}` }),
    file.text && el('details', {}, el('summary', {}, 'Show its text'), el('pre', { dir: 'auto' }, file.text)))));
}

/** The tabs of a stored email, as [label, function that makes the pane]. */
function emailTabs(mail, message) {
  if (!mail) return [];
  const text = mail.text || mail.generated_text || '';
  const found = message ?? { Links: [], Codes: [] };
  const files = mail.attachments;
  const inline = files.filter(file => file.inline).length;
  return [
    mail.has_html && ['HTML', () => htmlPane(mail, message)],
    message?.HTML && ['HTML source', () => sourcePane(message.HTML)],
    (text || !mail.has_html) && ['Text', () => textPane(text, mail.text_links)],
    found.Links.length + found.Codes.length > 0 && [found.Links.length ? `Links (${found.Links.length})` : 'Codes', () => linksPane(found)],
    files.length > 0 && [`Attachments (${files.length - inline}${inline ? ` + ${inline} inline` : ''})`, () => attachmentsPane(mail, files)],
    ['Headers', () => scrolling(fields([...mail.headers, ...mail.other_headers]))],
    ['Raw', async () => sourcePane(await api(partOf(mail, 'raw')))],
  ].filter(Boolean);
}

/** The open tab: its label, and a function that brings it up to date. */
let openTab = null;

/** Starts with the tab of this label, or else with the first. */
function tabbed(tabs, label) {
  const panel = el('div', { className: 'panel', role: 'tabpanel' });
  const buttons = tabs.map(([name], i) => el('button', { role: 'tab', onclick: () => select(i).then(() => refresh({ ifChanged: true })) }, name));
  let latest = 0;
  async function select(i, { following = false } = {}) {
    const [name, makePane] = tabs[i], turn = ++latest;
    let failed = false;
    buttons.forEach((tab, j) => { tab.ariaSelected = String(i === j); });
    openTab = { label: name, follow: changed => (failed || (changed && name === 'Attempts')) && select(i, { following: true }) };
    const pane = await Promise.resolve(makePane()).catch(error => {
      failed = true;
      return notice(error.message);
    });
    if (turn !== latest || (following && pane.textContent === panel.textContent)) return;
    const scrolled = following ? panel.firstChild?.scrollTop : 0;
    panel.replaceChildren(pane);
    pane.scrollTop = scrolled;
  }
  select(Math.max(0, tabs.findIndex(([name]) => name === label)));
  return [el('div', { className: 'tabs', role: 'tablist' }, ...buttons), panel];
}

const closed = () => linkTo({ message: '', row: '' });
const toolbar = (...tools) => el('div', { className: 'bar' }, el('span', { className: 'grow' }, el('a', { className: 'back', href: closed() }, '← Back')), ...tools);
const download = mail => mail && el('a', { className: 'button', href: partOf(mail, 'raw'), download: `${mail.id}.eml` }, 'Download');

function summary(title, pairs, labels, problem) {
  return el('div', { className: 'summary' }, el('h2', {}, isolated(title)), fields(pairs.filter(([, value]) => value)), labels,
    ...(problem ? problem.split('\n').map(notice) : []));
}

/** ids has the row of each recipient. */
async function attemptsPane(recipients, ids) {
  const lists = await Promise.all([...new Set(recipients)].slice(0, MAX_TIMELINE_RECIPIENTS)
    .map(recipient => findAttempts({ recipient, around: ids[recipients.indexOf(recipient)], limit: MAX_TIMELINE_SEARCHED })));
  const attempts = lists.flatMap(({ rows }) => {
    const all = attemptsOfEmail(rows, ids), own = all.findIndex(({ row }) => ids.includes(row.id));
    return all.slice(0, Math.max(MAX_TIMELINE, own + MAX_TIMELINE / 2)).slice(-MAX_TIMELINE);
  });
  return scrolling(el('p', { className: 'dim' }, 'Attempts with this recipient and subject or key, oldest first.'), timeline(attempts.sort(oldestFirst), ids));
}

/** The body of an old email may be gone while its row stays. */
async function storedEmail(row, message = '') {
  try {
    const mail = await api(withQuery(`mails/${row}`, { message }));
    return { mail, problem: mail.problem };
  } catch (error) {
    if (error.status !== 404) throw error;
    return { problem: error.message };
  }
}

/** What can change about a message. */
async function messageState(id) {
  const [message] = (await api(asShown('messages', { id }))).messages;
  if (!message) throw new Error('This message is gone: it was deleted or dropped, or the inbox was reset or restarted.');
  return { id: message.ID, tags: message.Tags, origin: message.Mailproof };
}

async function messageView({ id }) {
  const message = await api(`api/v1/message/${encodeURIComponent(id)}`); // marks it read
  const rows = message.Mailproof.Rows, { mail, problem } = await storedEmail(rows[0], id);
  const addresses = list => (list ?? []).filter(Boolean).map(({ Name, Address }) => Name && Address ? `\u2068${Name}\u2069 <${Address}>` : Address || Name).join(', ');
  const closeAfter = (method, body) => async () => {
    await api('api/v1/messages', method, { IDs: [message.ID], ...body });
    location.hash = closed();
  };
  return {
    tools: [button('Mark unread', closeAfter('PUT', { Read: false })), download(mail), button('Delete', closeAfter('DELETE'))],
    head: summary(subjectOf(message), [
      ['From', addresses([message.From]) || message.Mailproof.Sender], ['To', addresses(message.To)], ['Cc', addresses(message.Cc)], ['Bcc', addresses(message.Bcc)],
      ['Reply-To', addresses(message.ReplyTo)], ['Date', `${new Date(message.Date).toLocaleString()} · ${bytes(message.Size)}`],
    ], marks(...messageMarks(message)), problem),
    tabs: [...emailTabs(mail, message), ['Attempts', () => attemptsPane(message.Mailproof.Recipients, rows)]],
  };
}

/** What the viewer is to show: its name in the route, what was drawn of it, and when an attempt began. */
let viewing = { name: '' };

async function attemptState(id, opened) {
  const [attempt] = /^[1-9]\d{0,14}$/.test(id) ? (await findAttempts({ around: id, limit: 1 })).rows : [];
  const row = attempt?.row;
  opened.began ??= row?.from;
  const replaced = row && row.from !== opened.began;
  if (replaced) throw new Error('This attempt is gone: the inbox was reset or restarted.');
  if (!row) throw new Error(`The ledger has no attempt ${id}.`);
  return attempt;
}

async function attemptView(attempt) {
  const { row } = attempt;
  const { mail, problem } = row.stored ? await storedEmail(row.id) : {};
  const attempts = () => row.recipient ? attemptsPane([row.recipient], [row.id]) : scrolling(timeline([attempt], []));
  return {
    tools: [download(mail)],
    head: summary(attemptTitle(row), [['From', row.sender], ['To', row.recipient], ['Key', row.key]], attemptMarks(attempt), problem),
    tabs: [['Attempts', attempts], ...emailTabs(mail, null)],
  };
}

/** A click on the open attempt's row means the attempt that has its number now. */
$('attempt-rows').addEventListener('click', () => { viewing.began = undefined; }, { capture: true });

let latestDrawing = 0;

/** Shows the message or attempt that the route names, as it is now. changed says whether the ledger may have changed. */
async function drawViewer({ message, row }, changed) {
  const name = message ? `message ${message}` : row ? `row ${row}` : '';
  $('viewer').querySelector('.back')?.setAttribute('href', closed());
  if (name !== viewing.name) {
    viewing = { name };
    openTab = null;
  }
  const settled = !message && !changed && viewing.drawn && !viewing.failed;
  if (settled) return openTab?.follow(false);
  const opened = viewing, turn = ++latestDrawing, overtaken = () => turn !== latestDrawing;
  function show(drawn, parts) {
    if (drawn !== opened.drawn) $('viewer').replaceChildren(...parts);
    opened.drawn = drawn;
    if ($('viewer').hidden === !name) return;
    $('viewer').hidden = !name;
    scrollToPlace();
  }
  if (!name) return show('nothing', []);
  try {
    const state = await (message ? messageState(message) : attemptState(row, opened));
    const drawn = JSON.stringify(state);
    if (overtaken()) return;
    if (drawn === opened.drawn) return await openTab?.follow(changed);
    const { tools, head, tabs } = await (message ? messageView(state) : attemptView(state));
    if (overtaken()) return;
    opened.failed = false;
    show(drawn, [toolbar(...tools), head, ...tabbed(tabs, openTab?.label)]);
  } catch (error) {
    if (overtaken()) return;
    opened.failed = error instanceof Offline || error instanceof Refusal;
    if (!opened.failed) openTab = null;
    show(error.message, [toolbar(), notice(error.message)]);
  }
}
