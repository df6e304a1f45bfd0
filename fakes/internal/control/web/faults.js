'use strict';
// Rules, held sessions, and the server's settings.

function item(title, detail, ...buttons) {
  return el('div', { className: 'item' }, el('div', { className: 'grow' }, el('code', {}, title), el('small', {}, detail)), ...buttons);
}

function ruleItem({ id, match, action: { stage, kind, code, error, limit, for: duration }, count: times, injected, healed, warning }) {
  const effect = [kind, code, error, limit && `limit ${limit}`, duration && `for ${duration}`].filter(Boolean).join(' ');
  const conditions = Object.entries(match).map(([name, value]) => `${name} ${typeof value === 'object' ? JSON.stringify(value) : value}`);
  const usage = `injected ${injected}${times ? ` of ${times}` : ''}${healed ? ', used up' : ''}`;
  return item(`${stage}: ${effect}`, `${id} · ${conditions.join(', ') || 'everything'} · ${usage}${warning ? ` · ${warning}` : ''}`,
    button('Remove', () => api(`rules/${encodeURIComponent(id)}`, 'DELETE')));
}

function holdItem(hold) {
  return item(hold.key || hold.recipient || `session ${hold.session}`,
    `at ${hold.stage}, client ${hold.client || 'without a name'}${hold.peer_gone ? ', disconnected' : ''}`,
    button('Release', () => api('release', 'POST', { id: hold.id })));
}

const editRule = rule => { $('rule').value = JSON.stringify(rule, null, 2); };

/** Loads rules and holds, and returns the function that draws them. */
async function loadFaults() {
  const [{ rules }, { holds }] = await Promise.all([api('rules'), api('holds')]);
  return () => {
    drawList($('rules'), rules ?? [], ruleItem);
    $('no-rules').hidden = rules?.length > 0;
    drawList($('holds'), holds ?? [], holdItem);
    $('hold-card').hidden = !holds?.length;
    const presets = server.presets ?? [];
    if (presets.length > 0 && !$('presets').hasChildNodes()) editRule(presets[0].rule);
    drawList($('presets'), presets, ({ name, rule }) => el('button', { onclick: () => editRule(rule) }, name));
    drawList($('facts'), [Object.entries({ ...server.facts, seed: String(server.seed) })], fields);
  };
}

$('release-all').onclick = action(() => api('release', 'POST', { all: true }));

$('add').onclick = action(async () => {
  const result = await api('rules', 'POST', $('rule').value).catch(error => ({ error }));
  $('added').textContent = result.error?.message ?? `Added ${result.ids.join(', ')}.`;
  $('added').className = result.error ? 'bad' : 'dim';
});

$('reset').onclick = action(() => confirm('Delete all messages and attempts?') && api('reset', 'POST', {}));
