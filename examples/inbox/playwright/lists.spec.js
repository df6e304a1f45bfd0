// The page's lists keep the reader's place, and agree with what they count and open.
import { expect } from '@playwright/test';
import { inbox, overflows, rows, send, test, viewer } from './fixtures.js';

const sendMany = n => Promise.all(Array.from({ length: n }, (_, i) => send({ subject: `Number ${i}` })));

for (const width of [1280, 400]) {
  test(`at ${width} px, a list keeps its place`, async ({ page }) => {
    await page.setViewportSize({ width, height: 800 });
    await sendMany(60);
    await page.goto(inbox);
    const row = page.locator('#message-rows tr').nth(40);
    await row.click();
    await expect(viewer(page).getByRole('heading')).toBeVisible();
    if (width > 400) await expect(row).toBeInViewport({ ratio: 0.9 });
    await page.getByRole('link', { name: 'Back' }).click();
    await expect(viewer(page)).toBeHidden();
    await expect(row).toBeInViewport();

    await page.getByRole('link', { name: 'Older' }).click();
    await expect(rows(page)).toHaveCount(10);
    await page.goBack();
    await expect(rows(page)).toHaveCount(50);
    await expect(rows(page).last()).toBeInViewport();
  });
}

test('the oldest of many attempts can be reached', async ({ page }) => {
  await expect(send({ to: 'bob+fault-rcpt-451@shop.test' })).rejects.toThrow();
  await send({ subject: 'Second' });
  for (let i = 0; i < 21; i++) await send({ to: Array.from({ length: 100 }, (_, n) => `user${n}@shop.test`), subject: `News ${i}` });
  await page.goto(`${inbox}?row=2`);
  await expect(viewer(page).getByRole('heading')).toHaveText('Second');
  await page.getByRole('link', { name: '1 Refused' }).click();
  await expect(rows(page)).toHaveText([/bob/]);
  await page.setViewportSize({ width: 400, height: 800 });
  await page.goto(`${inbox}#view=attempts&start=1800`);
  await page.getByRole('link', { name: 'Older' }).click();
  await expect(rows(page).last()).toContainText('bob');
  expect(await overflows(page)).toBe(false);
});

test('a filter counts the rows that it lists', async ({ page }) => {
  for (const cc of [[], [], 'bob@shop.test', 'bob@shop.test']) await send({ cc, text: 'Row 7' });
  await page.goto(`${inbox}#view=attempts`);
  await page.getByRole('link', { name: '4 Duplicates' }).click();
  await expect(rows(page)).toHaveCount(4);
});

test('the list, the text and the tabs agree on links and attachments', async ({ page }) => {
  const links = [1, 2, 3, 4, 5].map(n => `http://shop.test/${n}`);
  await send({
    text: `😀 [${links[0]}](${links[0]}) *${links[1]}* （${links[2]}）を開いてください。„${links[3]}“ \`${links[4]}\``,
    attachments: [{ filename: 'bill.pdf', content: 'bill', contentDisposition: 'inline' }],
  });
  await page.goto(`${inbox}#q=has:attachment`);
  await expect(rows(page)).toContainText('1 attachment');
  await rows(page).click();
  await expect(page.getByRole('tabpanel').getByRole('link')).toHaveText([links[0], ...links]);
  await page.getByRole('tab', { name: 'Links (5)' }).click();
  await expect(page.getByRole('tabpanel').getByRole('link')).toHaveText(links);
  await expect(page.getByRole('tab', { name: 'Attachments (1)' })).toBeVisible();
});

test('an error of the connection goes when the inbox is back', async ({ page }) => {
  await send({ text: 'Row 7' });
  await page.goto(inbox);
  await expect(rows(page)).toHaveCount(1);
  await page.route('**/*', route => route.abort());
  await page.getByRole('button', { name: 'Mark read' }).click();
  await expect(page.getByRole('alert')).toContainText('not answer');
  await expect(page.locator('#live')).toHaveText('offline');
  await page.unrouteAll();
  await expect(page.locator('#live')).toHaveText('live');
  await expect(page.getByRole('alert')).toBeHidden();
});
