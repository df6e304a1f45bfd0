export default {
  timeout: 120_000,
  expect: { timeout: 20_000 },
  workers: 1,
  reporter: 'list',
  // CHROMIUM names an installed browser; without it, Playwright uses its own.
  use: { launchOptions: { executablePath: process.env.CHROMIUM } },
};
