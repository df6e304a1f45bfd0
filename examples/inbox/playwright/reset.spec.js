import { expect, test } from '@playwright/test';

const inbox = process.env.INBOX_URL ?? 'http://127.0.0.1:8025';
const app = process.env.APP_URL ?? 'http://127.0.0.1:3000';

test('the reset email survives a 451', async ({ page, request }) => {
  const to = `${crypto.randomUUID()}+fault-rcpt-451-x1@shop.test`;
  await page.goto(app);
  await page.getByLabel('Email').fill(to);
  await page.getByRole('button', { name: 'Reset password' }).click();

  const email = await request.get(`${inbox}/wait`, { params: { recipient: to, timeout: '20s' } });
  await expect(email).toBeOK();
  await page.goto((await email.json()).Link);
  await expect(page.getByRole('heading')).toHaveText('Choose a new password');

  const refused = await request.get(`${inbox}/ledger`, { params: { recipient: to, injected: true } });
  expect((await refused.json()).rows).toMatchObject([{ code: 451 }]);
  const found = await request.get(`${inbox}/api/v1/search`, { params: { query: `to:${to}` } });
  expect((await found.json()).messages_count).toBe(1);
});
