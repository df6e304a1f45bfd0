// The page shows nothing false while the inbox changes or fails.
import { expect } from '@playwright/test';
import { inbox, overflows, rows, send, smtp, test, viewer } from './fixtures.js';

const tab = (page, name) => page.getByRole('tab', { name });
const sendRaw = raw => smtp.sendMail({ envelope: { from: 'shop@shop.test', to: 'ann@shop.test' }, raw });
const ticket = { to: 'bob+fault-stored-drop-x1@shop.test', subject: 'Ticket', text: 'Row 7' };
const letter = name => ({ to: `${name}@shop.test`, subject: `For ${name}`, html: `Link of ${name}`, attachments: [{ filename: `${name}.pdf`, content: name }] });

async function remove(request, id) {
  await expect(await request.delete(`${inbox}api/v1/messages`, { data: { IDs: [id] } })).toBeOK();
}

for (const list of ['#', '#view=attempts']) {
  test(`after a reset, the pane of ${list} shows no part of the next email`, async ({ page, request }) => {
    await send(letter('ann'));
    await page.goto(`${inbox}?live=0${list}`);
    await rows(page).click();
    await tab(page, 'Attachments').click();
    const file = await viewer(page).getByRole('link', { name: 'ann.pdf' }).evaluate(link => link.href);
    expect(await (await request.get(file)).text()).toBe('ann');
    await request.post(`${inbox}reset`);
    await send(letter('bob'));
    expect((await request.get(file)).status()).toBe(404);
    await tab(page, 'Raw').click();
    await expect(viewer(page)).toContainText(/This (message|attempt) is gone/);
    await expect(viewer(page)).not.toContainText(/ann|bob/);
  });
}

test('the pane follows a retry and a deletion, which changes no count', async ({ page, request }) => {
  await expect(send(ticket)).rejects.toThrow();
  await page.goto(inbox);
  await rows(page).click();
  await tab(page, 'Attempts').click();
  await expect(viewer(page).getByRole('listitem')).toHaveCount(1);
  await send(ticket);
  await expect(viewer(page).getByRole('listitem')).toHaveText([/no reply/, /duplicate/]);
  await remove(request, '1');
  await expect(viewer(page)).toContainText('This message is gone');
  await expect(rows(page)).toHaveText([/duplicate, copy 2/]);

  await page.getByRole('link', { name: /^Attempts/ }).click();
  await rows(page).filter({ hasText: 'duplicate' }).filter({ hasText: '250' }).click();
  await expect(tab(page, 'Text')).toBeVisible();
  await remove(request, '2');
  await expect(viewer(page).locator('.summary')).toContainText('deleted');
  await expect(page.getByRole('link', { name: '1 Duplicates' })).toBeVisible();
});

test('the pane follows a released attempt', async ({ page, request }) => {
  await expect(await request.post(`${inbox}rules`, { data: { action: { stage: 'dot', kind: 'hold' } } })).toBeOK();
  const sent = send({ text: 'Held' });
  await page.goto(`${inbox}#view=attempts`);
  await expect(page.getByText('1 session held')).toBeVisible();
  await rows(page).click();
  await expect(viewer(page).locator('.summary')).toContainText('running');
  await request.post(`${inbox}release`, { data: { all: true } });
  await sent;
  await expect(viewer(page).locator('.summary')).toContainText(/stored.*250/);
  await tab(page, 'Text').click();
  await expect(page.getByRole('tabpanel')).toHaveText('Held');
});

for (const path of ['api/v1/message/', 'mails/']) {
  test(`a second click loads a message whose request to ${path} failed`, async ({ page }) => {
    await send({ text: 'Row 7' });
    await page.goto(`${inbox}?live=0`);
    await page.route(url => url.pathname.includes(path), route => route.abort(), { times: 1 });
    await rows(page).click();
    await expect(viewer(page).locator('.banner')).toBeVisible();
    await rows(page).getByRole('link').click();
    await expect(page.getByRole('tabpanel')).toHaveText('Row 7');
  });
}

test("a proxy's error page means offline, also on a phone", async ({ page }) => {
  await page.setViewportSize({ width: 400, height: 800 });
  await send({ text: 'Row 7' });
  await page.goto(inbox);
  await rows(page).click();
  await expect(page.getByRole('tabpanel')).toHaveText('Row 7');
  await page.route('**/*', route => route.fulfill({ status: 502, contentType: 'text/html', body: '<h1>502 Bad Gateway</h1>' }));
  await expect(page.getByText('offline')).toBeVisible();
  expect(await overflows(page)).toBe(false);
  await page.unrouteAll();
  await expect(page.locator('#live')).toHaveText('live');
  await expect(page.getByRole('tabpanel')).toHaveText('Row 7');
});

test('the search finds what is shown, and Back returns to the previous list', async ({ page }) => {
  await send({ subject: 'Parcel', text: 'plainword', html: 'Zu&shy;stel&shy;lung' });
  await sendRaw('Subject: Bare\r\n\r\nSchöne Tage (see http://shop.test/a_(b)) (http://shop.test/c)\r\n');
  await page.goto(inbox);
  await expect(rows(page)).toHaveText([/^shop@shop.test.*Schöne Tage/, /Parcel/]);
  for (const [word, found] of [['plainword', /Parcel/], ['Schöne', /Bare/], ['Zustellung', /Parcel/]]) {
    await page.getByLabel('Search').fill(word);
    await expect(rows(page)).toHaveText([found]);
  }
  await page.goBack();
  await expect(page.getByLabel('Search')).toHaveValue('Schöne');
  await rows(page).filter({ hasText: 'Bare' }).click();
  await expect(page.getByRole('tabpanel').getByRole('link')).toHaveText(['http://shop.test/a_(b)', 'http://shop.test/c']);

  await page.getByLabel('Search').fill('to:');
  await expect(page.getByText('nothing to search for')).toBeVisible();
  await expect(page.getByRole('button', { name: 'Delete results' })).toBeDisabled();
  await page.getByLabel('Search').fill('plainword');
  await expect(rows(page)).toHaveText([/Parcel/]);
  page.once('dialog', dialog => dialog.accept());
  await page.getByRole('button', { name: 'Delete results' }).click();
  await expect(page.getByText('No message matches')).toBeVisible();
});

test('a new list opens at its top', async ({ page }) => {
  await Promise.all(Array.from({ length: 80 }, (_, n) => send({ subject: `Number ${n}` })));
  await page.goto(inbox);
  await page.getByRole('link', { name: 'Older' }).click();
  await expect(rows(page)).toHaveCount(30);
  await expect(rows(page).first()).toBeInViewport();
  await rows(page).last().scrollIntoViewIfNeeded();
  await page.getByLabel('Search').fill('Number');
  await expect(rows(page)).toHaveCount(50);
  await expect(rows(page).first()).toBeInViewport();
});

test('a double click adds one rule', async ({ page }) => {
  const posts = [];
  page.on('request', request => request.method() === 'POST' && posts.push(request.url()));
  await page.goto(`${inbox}#view=faults`);
  await page.getByRole('button', { name: 'Add rule' }).dblclick();
  await expect(page.locator('#rules .item')).toHaveCount(1);
  expect(posts).toHaveLength(1);
});
