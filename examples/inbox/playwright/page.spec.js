// Tests of mailproof's own web page.
import { expect } from '@playwright/test';
import { inbox, overflows, rows, send, test, viewer } from './fixtures.js';

test('search, open, follow a link, delete', async ({ page, site }) => {
  await send({ subject: 'Invoice', cc: 'bob@shop.test', bcc: 'eve@shop.test', text: 'Total: 5' });
  await page.goto(inbox);
  await expect(rows(page)).toHaveText([/Shop.*ann@shop.test.*Cc: bob@shop.test.*Bcc: eve@shop.test.*Invoice.*Total: 5/]);
  await send({ subject: 'Welcome', html: `<img src="${site.url}/logo"><a href="${site.url}/confirm?a=1&amp;b=2" target="_self">Confirm</a> your account` });
  await expect(rows(page)).toHaveText([/Welcome/, /Invoice/]);
  await expect(page).toHaveTitle(/^\(2\)/);

  await page.getByLabel('Search').fill('to:ann account');
  await expect(rows(page)).toHaveText([/Welcome/]);
  await rows(page).click();
  await expect(page).toHaveTitle(/^\(1\)/);
  const opened = page.context().waitForEvent('page');
  await page.frameLocator('iframe').getByText('Confirm').click();
  await expect(await opened).toHaveURL(`${site.url}/confirm?a=1&b=2`);
  await expect(await opened).toHaveTitle('opener: null'); // the application's own scripts do run
  expect(site.paths).toContain('/logo');

  await page.reload();
  await viewer(page).getByRole('button', { name: 'Delete' }).click();
  await expect(page.getByText('No message matches')).toBeVisible();
  await page.getByLabel('Search').fill('');
  await expect(rows(page)).toHaveText([/Invoice/]);
});

test('an email runs no script, and its text stays text', async ({ page, site }) => {
  const code = `document.body.append('script ran')`, tag = `<img src=x onerror="${code}">`;
  await send({
    from: { name: tag, address: 'shop@shop.test' }, subject: tag, text: tag, attachments: [{ filename: tag, content: tag }],
    html: `<meta http-equiv="refresh" content="0; url=${site.url}/refresh"><body><script>${code}</script>${tag}<script src="${site.url}/script"></script>
      <iframe src="${site.url}/frame"></iframe><a href="javascript:${code}">Link</a><form action="${site.url}/form"><button>Submit</button></form>`,
  });
  await page.goto(inbox);
  await rows(page).click();
  await expect(viewer(page).getByRole('heading')).toHaveText(tag);

  const alone = await page.context().newPage(); // without the frame's sandbox attribute
  await alone.goto(await page.locator('iframe').evaluate(frame => frame.src));
  for (const email of [alone, page.frameLocator('iframe')]) {
    await email.getByText('Link').click();
    await email.getByText('Submit').click({ noWaitAfter: true });
    expect(await email.locator('body').innerText()).not.toContain('script ran');
  }
  for (const name of ['HTML source', 'Text', 'Attachments', 'Headers']) {
    await page.getByRole('tab', { name }).click();
    await expect(page.getByRole('tabpanel')).toContainText('<img src=x');
    await expect(page.locator('img')).toHaveCount(0);
  }
  expect(site.paths).toEqual([]);
});

test('HTML source, previews of images, and a remembered choice for remote images', async ({ page }) => {
  const content = Buffer.from('iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==', 'base64');
  const html = '<p class="greeting">Grüße</p><img src="cid:logo"><!-- <img src="https://cdn.shop.test/a.png"> -->'; // requests nothing
  await send({ html, attachments: [{ filename: 'logo.png', cid: 'logo', content }, { filename: 'photo.png', content }, { filename: 'bill.pdf', content }] });
  await page.goto(inbox);
  await expect(rows(page)).toContainText('2 attachments');
  await rows(page).click();
  await page.getByLabel('Load remote images').check();
  await page.reload();
  await expect(page.getByLabel('Load remote images')).toBeChecked();
  await expect(page.locator('iframe')).toHaveAttribute('src', /images=all/);

  await page.getByRole('tab', { name: 'HTML source' }).click();
  await expect(page.getByRole('tabpanel')).toHaveText(html);
  await page.getByRole('tab', { name: 'Attachments (2 + 1 inline)' }).click();
  await expect(viewer(page).getByRole('img')).toHaveCount(2);
  await expect(page.getByAltText('Preview of photo.png')).toHaveJSProperty('naturalWidth', 1);
});

test('two password resets are two emails, and a retry is a duplicate', async ({ page }) => {
  for (const token of [1, 2]) await send({ subject: 'Reset', text: `http://shop.test/reset/${token}` });
  const ticket = { to: 'bob+fault-stored-drop-x1@shop.test', subject: 'Ticket', text: 'Row 7' };
  await expect(send(ticket)).rejects.toThrow();
  await send(ticket);

  await page.goto(inbox);
  await expect(rows(page)).toHaveCount(4);
  await expect(rows(page).filter({ hasText: 'duplicate' })).toHaveText([/Ticket/]);
  await rows(page).first().click();
  await page.getByRole('tab', { name: 'Attempts' }).click();
  await expect(viewer(page).getByRole('listitem')).toHaveText([/stored:drop.*no reply/, /duplicate/]);

  await page.getByRole('link', { name: /^Attempts/ }).click();
  await expect(page.getByRole('link', { name: '1 Duplicates' })).toBeVisible();
  await expect(rows(page).filter({ hasText: 'duplicate' })).toHaveText([/Ticket/]);
  await page.goto(`${inbox}?row=2`);
  await page.getByRole('tab', { name: 'Text' }).click();
  await expect(viewer(page).getByRole('link', { name: 'reset/2' })).toHaveAttribute('target', '_blank');
});

test('on a phone, add a rule, release its hold and read the email', async ({ page }) => {
  await page.setViewportSize({ width: 400, height: 800 });
  await page.goto(`${inbox}#view=faults`);
  await page.getByRole('button', { name: 'hold before the store' }).first().click();
  await page.getByRole('button', { name: 'Add rule' }).click();
  await expect(page.locator('#rules')).toContainText('dot: hold');
  const to = `${'a'.repeat(60)}@shop.test`, sent = send({ to, subject: 'W'.repeat(300), text: 'W'.repeat(300) });
  await page.getByRole('button', { name: 'Release', exact: true }).click();
  await sent;
  expect(await overflows(page)).toBe(false);
  await page.getByRole('button', { name: 'Remove' }).click();
  await expect(page.locator('#rules')).toBeEmpty();

  await page.getByRole('link', { name: /^Messages/ }).click();
  await expect(rows(page)).toContainText(to);
  expect(await overflows(page)).toBe(false);
  await rows(page).click();
  await expect(page.getByRole('tabpanel')).toContainText('WWW');
  expect(await overflows(page)).toBe(false);
  await page.getByRole('link', { name: 'Back' }).click();
  await expect(rows(page)).toBeVisible();
});
