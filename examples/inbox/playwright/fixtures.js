// What the tests of mailproof's own web page share. run.sh starts the inbox.
import { createServer } from 'node:http';
import { expect, test as base } from '@playwright/test';
import nodemailer from 'nodemailer';

export const inbox = `${process.env.INBOX_URL ?? 'http://127.0.0.1:8025'}/`;
export const smtp = nodemailer.createTransport({ host: '127.0.0.1', port: Number(process.env.SMTP_PORT ?? 1025), ignoreTLS: true });
export const send = mail => smtp.sendMail({ from: 'Shop <shop@shop.test>', to: 'ann@shop.test', subject: 'Hello', ...mail });

export const test = base.extend({
  page: async ({ page, request }, use) => {
    await expect(await request.post(`${inbox}reset`, { data: { rules: true } })).toBeOK();
    const errors = [];
    page.on('pageerror', error => errors.push(error.message));
    await use(page);
    expect(errors).toEqual([]);
  },
  // A web server that records what the browser requests.
  site: async ({}, use) => {
    const paths = [];
    const server = createServer((request, response) => {
      paths.push(request.url);
      response.setHeader('Content-Type', 'text/html');
      response.end('<script>document.title = `opener: ${window.opener}`</script>');
    });
    await new Promise(resolve => server.listen(0, '127.0.0.1', resolve));
    await use({ url: `http://127.0.0.1:${server.address().port}`, paths });
    server.close();
  },
});

export const rows = page => page.locator('.list:visible tbody tr');
export const viewer = page => page.getByRole('article');
export const overflows = page => page.evaluate(() =>
  [document.documentElement, ...document.querySelectorAll('.list, #viewer, .summary, #faults')].some(e => e.scrollWidth > e.clientWidth));
