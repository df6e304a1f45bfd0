'use strict';
// The list of messages, from Mailpit's API.

const PAGE_SIZE = 50, MAX_LISTED_RECIPIENTS = 3;

const recipientsOf = message => ['To', 'Cc', 'Bcc'].flatMap(field => (message[field] ?? []).map(to => ({ ...to, field })));
const isSMS = message => message.Mailproof.Transport === 'twilio';
const subjectOf = message => message.Subject || (isSMS(message) ? 'SMS' : '(no subject)');

function messageMarks(message) {
  const { Transport, Fault, Copy } = message.Mailproof;
  return [
    Copy > 1 && mark(`duplicate, copy ${Copy}`, 'bad', 'The recipient already had this email'),
    Fault && mark(Fault, 'warn', 'The injected fault'),
    Transport !== 'smtp' && mark(Transport, '', 'The API that it came through'),
    // The tag of a +fault- address only repeats it.
    ...(message.Tags ?? []).filter(tag => !tag.startsWith('fault-'))
      .map(tag => el('a', { className: 'mark accent', href: '#' + new URLSearchParams({ q: `tag:"${tag}"` }) }, tag)),
  ];
}

function messageRow(message) {
  const recipients = recipientsOf(message), more = recipients.length - MAX_LISTED_RECIPIENTS;
  const { Name, Address } = message.From ?? {};
  return linkedRow(message.ID, `${message.Read ? '' : 'unread'} ${message.Mailproof.Copy > 1 ? 'duplicate' : ''}`,
    cell('from', el('div', { className: 'clamp' }, isolated(Name || Address || message.Mailproof.Sender || '(no sender)')), Name && el('small', {}, isolated(Address))),
    cell('to', ...recipients.slice(0, MAX_LISTED_RECIPIENTS).map(to => el('div', {}, to.field !== 'To' && el('span', { className: 'dim' }, `${to.field}: `), isolated(to.Address || to.Name))),
      more > 0 && el('small', {}, `and ${more} more`)),
    cell('what',
      el('a', { className: 'subject clamp' }, isolated(subjectOf(message))),
      el('small', { className: 'snippet' }, isolated(message.Snippet)),
      marks(...messageMarks(message), message.Attachments > 0 && mark(count(message.Attachments, 'attachment')))),
    cell('when', time(new Date(message.Created))));
}

function noMessages(query) {
  const { refused, silent } = server.totals;
  const failed = refused + silent;
  return [
    query ? el('p', {}, 'No message matches this search.') : el('p', {}, 'No messages. Send one to ', el('code', {}, server.facts.address), '.'),
    failed > 0 && el('p', {}, el('a', { href: '#view=attempts' }, `${count(failed, 'attempt')} got an error or no reply`)),
  ].filter(Boolean);
}

/** Loads the list, and returns the function that draws it. */
async function loadMessages({ q, start }) {
  const query = q?.trim(), first = firstOf(start), range = { start: first, limit: PAGE_SIZE };
  const list = await api(query ? asShown('search', { query, ...range }) : asShown('messages', range)).catch(error => {
    if (error.status !== 400) throw error;
    return { messages: [], messages_count: 0, error };
  });
  return () => {
    const total = list.messages_count, last = first + list.messages.length;
    drawList($('message-rows'), list.messages, messageRow);
    linkRows($('message-rows'), 'message');
    $('message-count').textContent = total > PAGE_SIZE ? `${first + 1}–${last} of ${total.toLocaleString('en')}` : count(total, query ? 'result' : 'message');
    $('delete-all').textContent = query ? 'Delete results' : 'Delete all';
    $('delete-all').disabled = $('read-all').disabled = total === 0;
    $('no-messages').hidden = total > 0;
    $('no-messages').replaceChildren(...(list.error ? [list.error.message] : noMessages(query)));
    drawPages($('messages'), first, PAGE_SIZE, total);
  };
}

$('read-all').onclick = action(() => api(asShown('messages'), 'PUT', { Read: true, Search: route().q?.trim() }));

$('delete-all').onclick = action(async () => {
  const query = route().q?.trim();
  if (!confirm(query ? `Delete all messages that match ${query}?` : 'Delete all messages?')) return;
  await api(query ? asShown('search', { query }) : 'api/v1/messages', 'DELETE');
  location.hash = linkTo({ message: '', start: '' });
});
