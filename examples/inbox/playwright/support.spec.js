// Tests of the support page of monolithd, which notifyd shares. "mailproof up --monolith" needs Postgres.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createInterface } from 'node:readline';
import { expect, test as base } from '@playwright/test';

const operator = 'operator-0123456789', reader = 'read-only-0123456789';

const test = base.extend({
  shop: [async ({ playwright }, use, worker) => {
    const up = spawn('../../../bin/mailproof', ['up', '--monolith', '--out', `${worker.project.outputDir}/up`], {
      env: { ...process.env, MONOLITHD_HTTP_TOKEN: operator, MONOLITHD_SUPPORT_TOKEN: reader },
    });
    const ended = once(up, 'exit'), printed = {};
    let errors = '';
    up.stderr.on('data', text => errors += text);
    try {
      for await (const line of createInterface(up.stdout)) {
        const [, name, url] = line.match(/^(\w[\w ]*?) +(http\S+)/) ?? [];
        printed[name] = url;
        if (name === 'email page') break;
      }
      up.stdout.resume();
      expect(printed.support, errors).toBeTruthy();
      const api = await playwright.request.newContext({ extraHTTPHeaders: { Authorization: `Bearer ${operator}` } });
      const fake = path => new URL(path, printed['email page']).href;
      await use({
        page: printed.support,
        copies: async to => (await (await api.get(fake(`/api/v1/search?query=to:${to}`))).json()).messages.length,
        // Places an order whose email the mail server refuses, and then repairs the server.
        orderRefused: async (id, recipient) => {
          await expect(await api.post(fake('/rules'), { data: [{ action: { kind: 'reply', stage: 'rcpt', code: 550 } }] })).toBeOK();
          await expect(await api.post(printed.monolithd, { data: { id, recipient, event: 'Final' } })).toBeOK();
          await expect.poll(async () => (await (await api.get(`${printed.monolithd}/${id}`)).json()).email).toBe('failed');
          await expect(await api.delete(fake('/rules'))).toBeOK();
        },
      });
    } finally {
      up.kill('SIGINT');
      await ended;
    }
  }, { scope: 'worker' }],
});

const search = async (page, shop, text) => {
  await page.goto(shop.page);
  await page.getByRole('searchbox').fill(text);
  await page.getByRole('button', { name: 'Search' }).click();
  await page.getByRole('link', { name: 'Email with the confirmation' }).click();
};
const answer = page => page.getByRole('heading', { level: 1 });
const fillIn = async (page, action) => {
  await page.locator('summary', { hasText: action }).click();
  await page.locator('details[open]').getByLabel('Reason').fill('the server is repaired');
  return page.getByRole('button', { name: action });
};

test.describe('an operator', () => {
  test.use({ httpCredentials: { username: 'olga', password: operator } });

  test('finds a dead email by its address and replays it, once', async ({ page, context, shop }) => {
    const errors = [];
    page.on('console', message => message.type() === 'error' && errors.push(message.text()));
    await shop.orderRefused('o1', 'Anna@example.test');
    const stale = await context.newPage();
    for (const tab of [stale, page]) await search(tab, shop, 'anna@EXAMPLE.test');
    await expect(answer(page)).toHaveText('No');

    await (await fillIn(page, 'Replay')).click();
    await expect(async () => {
      await page.reload();
      expect(await answer(page).textContent()).toBe('Sent');
    }).toPass();
    await expect(page.getByText('olga replayed it. Reason: the server is repaired')).toBeVisible();

    await (await fillIn(stale, 'Replay')).click();
    await expect(stale.getByRole('status')).toContainText('did nothing');
    expect(await shop.copies('anna@example.test')).toBe(1);
    expect(errors).toEqual([]);
  });

  test('replays nothing by a form on another site', async ({ page, shop }) => {
    await shop.orderRefused('o2', 'bob@example.test');
    await search(page, shop, 'o2');
    const form = await page.locator('details form').first().evaluate(f => f.outerHTML.replace('action="message"', `action="${f.action}"`));
    const other = createServer((_, response) => response.setHeader('Content-Type', 'text/html').end(form)).listen(0, '127.0.0.1');
    await once(other, 'listening');
    try {
      await page.goto(`http://127.0.0.1:${other.address().port}/`);
      await page.getByLabel('Reason').fill('none');
      await page.getByRole('button').click();
      await expect(page.getByText('other sites must not call')).toBeVisible();
    } finally {
      other.close();
    }
    await search(page, shop, 'o2');
    await expect(answer(page)).toHaveText('No');
  });
});

test.describe('support staff on a phone', () => {
  test.use({ httpCredentials: { username: 'sam', password: reader }, viewport: { width: 400, height: 800 } });

  test('see the answer, and no action', async ({ page, shop }) => {
    const address = `${'long'.repeat(15)}@example.test`;
    await shop.orderRefused('o3', address);
    await search(page, shop, address);
    await expect(answer(page)).toBeInViewport();
    await expect(page.getByRole('button')).toHaveText(['Search']);
    for (const link of [page.url(), shop.page, `${shop.page}dead`]) {
      await page.goto(link);
      expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(400);
    }
  });
});
